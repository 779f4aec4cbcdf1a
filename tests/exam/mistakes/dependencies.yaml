# Mistakes that show when a dependency is away, hangs or moves.
liveness-needs-database:
  about: The liveness probe requests a page that needs the database.
  finds: [liveness-needs-dependency]
  only: [dependency-refuses:postgres]
  options: [--outage=6s]
  container:
    livenessProbe:
      {tcpSocket: null, httpGet: {path: /items, port: http}, periodSeconds: 1, terminationGracePeriodSeconds: 1}
  apps: {django: {}, express: {}}
liveness-shares-threads:
  about: Requests that wait for the database use every thread, so none is left for the liveness probe.
  finds: [workers-exhausted]
  only: [dependency-hangs:postgres]
  options: [--outage=6s, --timeout=5s]
  container:
    livenessProbe:
      tcpSocket: null
      httpGet: {path: /healthz, port: http}
      periodSeconds: 1
      timeoutSeconds: 1
      terminationGracePeriodSeconds: 1
  apps:
    django:
      requests: [--request=GET ingress/web/items, --request=GET ingress/web/healthz]
      replace:
        settings.py: {", **TCP_TIMEOUTS": ""}
    ruby:
      # Without a request that needs no database, the check cannot tell whether the probe needs it.
      finds: [probe-waits-for-dependency]
      requests: ["--request=POST ingress/web/orders/1"]
      replace:
        database.rb: {", **TCP_TIMEOUTS": ""}
unhandled-connection-error:
  about: An error of an idle connection ends the process.
  finds: [crashes-without-dependency]
  only: [dependency-restarts:postgres]
  replace:
    server.mjs:
      "pool.on('error', (error) => console.error('idle client:', error.message));": ""
  apps: {express: {}}
never-reconnects:
  about: The client does not replace a connection that has broken.
  finds: [no-reconnection]
  only: [dependency-refuses]
  options: [--outage=4s, --recovery-timeout=10s, --timeout=5s]
  apps:
    chat:
      replace:
        server.mjs: {"connectTimeout: 5000,": "retryStrategy: null,"}
    ruby:
      only: [dependency-refuses:postgres]
      requests: ["--request=POST ingress/web/orders/1"]
      replace:
        database.rb: {"    Thread.current[:database] = nil\n    connection&.close\n": ""}
keeps-dead-connections:
  about: Nothing ends a connection whose packets are lost.
  finds: [waits-on-dead-connection]
  only: [connections-dropped]
  options: [--recovery-timeout=15s, --timeout=3s]
  apps:
    chat:
      replace:
        server.mjs: {", socketTimeout: 5000": "", "keepAlive: 10_000": "keepAlive: 600_000"}
    django:
      # Its spare threads open new connections, so only some are stuck.
      finds: [risk waits-on-dead-connection]
      replace:
        settings.py: {", **TCP_TIMEOUTS": ""}
keeps-dead-cache-connection:
  about: The same for an optional cache, so that requests succeed but never use it again.
  finds: [waits-on-dead-connection]
  only: [connections-dropped:redis]
  options: [--recovery-timeout=15s]
  replace:
    server.mjs: {" socketTimeout: 2000,": ""}
  apps: {express: {}}
resolves-once:
  about: The server looks up a headless Service only when it starts.
  finds: [stale-address]
  only: [dependency-restarts:postgres]
  options: [--recovery-timeout=15s, --timeout=6s]
  replace:
    postgres.yaml: {"  selector: {app: postgres}\n": "  selector: {app: postgres}\n  clusterIP: None\n"}
    server.mjs:
      "host: 'postgres'": "host: (await (await import('node:dns/promises')).lookup('postgres')).address"
      "connectionTimeoutMillis: 5000": "connectionTimeoutMillis: 1000"
  apps: {express: {}}
lookup-loop-ends:
  about: The loop that looks up the database ends at its first error, and the server then stays unready.
  finds: [keeps-failed-lookup]
  only: [dns-fails]
  options: [--outage=6s, --recovery-timeout=10s, --timeout=5s]
  container: {readinessProbe: {httpGet: {path: /ready}, periodSeconds: 1}}
  replace:
    server.mjs:
      "const app = express();": |
        const app = express();
        const { lookup } = await import('node:dns/promises');
        let isResolved = true;
        const timer = setInterval(() => lookup('postgres').catch(() => {
          isResolved = false;
          clearInterval(timer);
        }), 1000).unref();
        app.get('/ready', (request, response) => response.sendStatus(isResolved ? 200 : 503));
  apps: {express: {}}
cache-error-fails-request:
  about: The server does not go on without its optional cache.
  finds: [no-fallback]
  only: [dependency-refuses:redis]
  options: [--outage=4s]
  replace:
    server.mjs: {".catch(() => null)": ""}
  apps: {express: {}}
cache-without-timeout:
  about: Requests wait for the optional cache without a limit.
  finds: [no-timeout]
  only: [dependency-hangs:redis]
  options: [--outage=6s, --timeout=2s]
  replace:
    server.mjs: {" commandTimeout: 250,": "", " socketTimeout: 2000,": ""}
  apps: {express: {}}
readiness-needs-optional-cache:
  about: The readiness probe needs a cache that is declared optional.
  finds: [readiness-needs-dependency]
  only: [dependency-refuses:redis]
  options: [--outage=8s]
  container: {readinessProbe: {httpGet: {path: /ready}, periodSeconds: 1}}
  replace: &readiness-pings-cache
    server.mjs:
      "const app = express();": |
        const app = express();
        app.get('/ready', async (request, response) => response.send(await cache.ping()));
  apps: {express: {}}
readiness-needs-cache:
  about: The same, but nobody has told the check that the requests need no cache.
  finds: [readiness-needs-dependency]
  options: [--outage=10s]
  container: {readinessProbe: {httpGet: {path: /ready}, periodSeconds: 1}}
  apps:
    express:
      only: [dependency-refuses:redis]
      requests: [--request=GET ingress/api/popular]
      replace: *readiness-pings-cache
      corrected: {}
    django:
      only: [dependency-refuses:postgres]
      replace:
        shop/urls.py:
          'JsonResponse({"error": "unavailable"}, status=503)': 'JsonResponse({"items": ["tea"]})'
          "urlpatterns = [": 'urlpatterns = [path("ready", lambda request: HttpResponse(Product.objects.count())), '
      corrected:
        replace:
          shop/urls.py:
            'JsonResponse({"error": "unavailable"}, status=503)': 'JsonResponse({"items": ["tea"]})'
data-beside-volume:
  about: The database writes beside its PVC, so a restart loses its tables.
  finds: [data-lost-with-pod statefulset/postgres]
  # If this scenario is not covered, --only makes the check inconclusive, while a whole check would pass.
  only: [dependency-restarts:postgres]
  options: [--recovery-timeout=15s]
  replace:
    postgres.yaml: {cd /data: cd /tmp}
  apps: {django: {}}
cron-job-without-deadline:
  about: A CronJob waits for the database without a timeout, and its runs may overlap.
  finds: [risk cron-job-piles-up cronjob/report]
  only: [cron-job-hangs]
  options: [--outage=8s]
  values:
    objects:
      report: |
        apiVersion: batch/v1
        kind: CronJob
        metadata: {name: report}
        spec:
          schedule: "0 0 1 1 *"
          jobTemplate:
            spec:
              template:
                spec:
                  restartPolicy: Never
                  containers:
                    - name: report
                      image: exam-postgres:1
                      env: [{name: PGPASSWORD, valueFrom: {secretKeyRef: {name: postgres, key: password}}}]
                      command: [/usr/lib/postgresql/15/bin/psql, -h, postgres, -U, app, -c, SELECT count(*) FROM items]
  apps: {grpc: {}}
