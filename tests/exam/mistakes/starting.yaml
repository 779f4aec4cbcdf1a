# Mistakes in how a pod starts.
no-readiness-probe:
  about: A server that takes a while to listen has no probes.
  finds: [no-readiness-probe]
  only: [rollout:front]
  container: {command: [sh, -c, sleep 4; exec shop front], startupProbe: null, readinessProbe: null, livenessProbe: null}
  apps: {go: {}}
ready-before-warm:
  about: The readiness probe passes while the program still rejects requests.
  finds: [ready-too-early]
  only: [rollout]
  replace:
    index.php:
      "usleep(50000);": "if (time() < filemtime('/tmp/nginx.pid') + 5) { http_response_code(503); exit; }"
  apps: {php: {}}
publishes-unready-pods:
  about: The Service also sends requests to pods that are not ready.
  finds: [publishes-unready-pods]
  only: [rollout:front]
  workload: {service: {publishNotReadyAddresses: true}}
  container: {command: [sh, -c, sleep 4; exec shop front]}
  apps: {go: {}}
stale-pid-file:
  about: The server does not start if a killed run has left its pid file.
  finds: [crash-loop]
  only: [pod-kill:front]
  options: [--recovery-timeout=35s]
  container:
    command: [sh, -ec, set -C; echo 1 > /tmp/shop.pid; exec shop front]
    startupProbe: {failureThreshold: 10}
  apps: {go: {}}
connects-only-at-start:
  about: A server that cannot reach its database when it starts never tries again.
  finds: [no-retry-at-start]
  only: [start-without-dependency:postgres]
  options: [--outage=6s, --recovery-timeout=10s, --timeout=5s]
  container: {startupProbe: {failureThreshold: 15}}
  # The first pods must find their database.
  values: {migrate: [sh, -c, "until nc -w 1 postgres 5432 </dev/null; do sleep 1; done"]}
  replace:
    server.mjs:
      "const app = express();": |
        const app = express();
        await pool.query('SELECT 1').catch(() => pool.end());
  apps: {express: {}}
waits-for-cache-at-start:
  about: The server exits if its optional cache is away when it starts.
  finds: [risk needs-optional-to-start]
  only: [start-without-dependency:redis]
  options: [--outage=6s]
  replace:
    server.mjs:
      "const app = express();": |
        await (await import('node:events')).once(cache, 'ready');
        const app = express();
  apps: {express: {}}
services-wait-for-each-other:
  about: Since the installation, each of two services waits for the other before it starts.
  finds: [circular-wait]
  only: [restart-all]
  options: [--recovery-timeout=10s, --timeout=5s]
  values:
    env:
      IS_INSTALLED: {valueFrom: {configMapKeyRef: {name: installed, key: installed, optional: true}}}
    objects:
      installed: |
        apiVersion: v1
        kind: ConfigMap
        metadata: {name: installed, annotations: {helm.sh/hook: post-install}}
        data: {installed: "true"}
    workloads:
      front:
        containers:
          front:
            command: [sh, -c, "until nc -w 1 prices 8080 </dev/null; do sleep 1; done; exec shop front"]
            startupProbe: {failureThreshold: 15}
      prices:
        containers:
          prices:
            command:
              - sh
              - -c
              - until [ -z "$IS_INSTALLED" ] || nc -w 1 front 8080 </dev/null; do sleep 1; done; exec shop prices
            startupProbe: {failureThreshold: 15}
  apps: {go: {}}
