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
leaks-memory:
  about: Every request leaks 50 kB.
  finds: [risk memory-grows]
  only: [dependency-refuses:postgres]
  options: [--outage=20s]
  apps:
    django:
      replace:
        shop/urls.py:
          "def items(request):": "seen = []\n\n\ndef items(request):\n    seen.append(b'x' * 50_000)"
    grpc:
      replace:
        server.py:
          "        self.pool = pool": "        self.pool, self.seen = pool, []"
          "    async def List(self, request, context):": |2
                async def List(self, request, context):
                    self.seen.append(b"x" * 50_000)
leaks-connections:
  about: A background task leaves one more connection to the database open every two seconds.
  finds: [risk connections-grow]
  only: [dependency-slow:postgres]
  options: [--outage=10s]
  apps:
    express:
      replace:
        server.mjs:
          "const app = express();": |
            setInterval(() => new pg.Client(pool.options).on('error', () => {}).connect().catch(() => {}), 2000).unref();
            const app = express();
    grpc:
      replace:
        server.py:
          "async def main():": |
            async def report(held=[]):
                while await asyncio.sleep(2, True):
                    held.append(asyncio.create_task(asyncpg.connect(**DATABASE)))


            async def main():
                reporting = asyncio.create_task(report())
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
