# Mistakes with memory, volumes, connections and load.
keeps-failed-requests:
  about: Each request that fails stays in memory for a retry, and is written to a file.
  finds: [risk memory-grows, risk volume-grows]
  only: [dependency-refuses]
  options: [--outage=20s]
  container: {resources: {limits: {ephemeral-storage: 100Mi}}}
  replace:
    shop/urls.py:
      "def healthz(request):": "failed = []\n\n\ndef healthz(request):"
      '        print("database:", error)': |2
                failed.append(b"x" * 300_000)
                with open("/tmp/errors.log", "a") as log:
                    print(str(error) * 20, file=log)
  apps: {django: {}}
out-of-memory-in-burst:
  about: Each request in flight holds much memory, and nothing limits their number.
  finds: [out-of-memory]
  only: [burst]
  options: [--outage=6s, --rate=4]
  container: {resources: {limits: {memory: 200Mi}}}
  replace:
    server.py:
      "    async def List(self, request, context):": |2
            async def List(self, request, context):
                page = b"x" * 6_000_000
                await asyncio.sleep(1)
  apps: {grpc: {}}
child-out-of-memory-in-burst:
  about: The same in a server whose master process replaces a killed child, which hides the kill on cgroup v1.
  finds: [out-of-memory]
  only: [burst]
  options: [--outage=6s, --rate=2]
  apps:
    django:
      container: {resources: {limits: {memory: 200Mi}}}
      replace:
        shop/urls.py:
          "def items(request):": |
            def items(request):
                page = b"x" * 30_000_000
                __import__("time").sleep(0.5)
    php:
      workload: {containers: {php: {resources: {limits: {memory: 160Mi}}}}}
      replace:
        index.php: {"usleep(50000);": "$page = str_repeat('x', 30000000); usleep(500000);"}
probes-queue-behind-requests:
  about: A probe waits in the same queue as slow requests, and has a short timeout.
  only: [burst]
  options: [--outage=8s, --rate=4]
  apps:
    django:
      finds: [liveness-fails-under-load]
      container:
        livenessProbe:
          tcpSocket: null
          httpGet: {path: /healthz, port: http}
          periodSeconds: 1
          timeoutSeconds: 1
          terminationGracePeriodSeconds: 1
      replace:
        shop/urls.py: {"def items(request):": "def items(request):\n    __import__('time').sleep(0.5)"}
    php:
      finds: [risk unready-under-load]
      container: {readinessProbe: {periodSeconds: 1, timeoutSeconds: 1}}
      replace:
        index.php: {usleep(50000): usleep(500000)}
short-keep-alive:
  about: The server closes an idle connection long before the ingress stops reusing it.
  finds: [risk closes-idle-connections]
  only: [idle-connections]
  replace:
    nginx.conf: {keepalive_timeout 75s: keepalive_timeout 2s}
  apps: {php: {}}
certificate-read-once:
  about: The server reads its certificate only when it starts.
  finds: [risk certificate-not-reloaded]
  only: [certificate-renewal]
  options: [--recovery-timeout=10s, --timeout=5s]
  workload: {volumes: {tls: {secret: {secretName: tls}}}, mounts: {tls: /tls}}
  values:
    objects:
      tls: |
        {{- $made := genSelfSignedCert "web" nil (list "web") 30 }}
        apiVersion: v1
        kind: Secret
        type: kubernetes.io/tls
        metadata: {name: tls}
        data: {tls.crt: {{ b64enc $made.Cert }}, tls.key: {{ b64enc $made.Key }}}
  replace:
    nginx.conf:
      "listen 8080;": "listen 8080; listen 8443 ssl; ssl_certificate /tls/tls.crt; ssl_certificate_key /tls/tls.key;"
  apps: {php: {}}
