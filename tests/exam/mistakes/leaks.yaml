# Things that keep growing, and things that only seem to.
leaks-memory:
  about: Every request leaks 50 kB.
  finds: [risk memory-grows]
  only: [dependency-refuses:postgres]
  options: [--outage=6s]
  apps:
    django:
      replace:
        shop/urls.py:
          "def items(request):": "seen = []\n\n\ndef items(request):\n    seen.append(b'x' * 50_000)"
      corrected:  # A cache of 1,000 entries levels off.
        replace:
          shop/urls.py:
            "def items(request):": |-
              import collections

              recent = collections.deque(maxlen=1000)


              def items(request):
                  recent.append(b"x" * 50_000)
    grpc:  # Its calls may write, so the check sends no more of them, and watches for longer.
      replace:
        server.py:
          "        self.pool = pool": "        self.pool, self.seen = pool, []"
          "    async def List(self, request, context):": |2
                async def List(self, request, context):
                    self.seen.append(b"x" * 50_000)
leaks-connections:
  about: A background task leaves one more connection to the database open every two seconds.
  finds: [risk connections-grow]
  only: [dependency-refuses:postgres]
  options: [--outage=6s]
  apps:
    express:
      corrected: {}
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
heap-fills-up:
  about: The heap grows until garbage is collected, and the JVM's pool of threads until it is full.
  finds: []
  apps:
    go: {only: [dependency-refuses]}
    express:
      only: [without-faults]
      container: {resources: {limits: null}}  # V8 then lets its heap grow most.
    java: {only: [without-faults]}
leaks-threads-and-files:
  about: Every request leaves a temporary file open, and every fifth a thread that never ends.
  finds: [risk descriptors-grow, risk threads-grow, risk volume-grows]
  only: [without-faults]
  container: {resources: {limits: {ephemeral-storage: 1Gi}}}
  replace:
    shop/urls.py:
      "def items(request):": |-
        import itertools, os, tempfile, threading

        numbers = itertools.count()


        def items(request):
            os.ftruncate(tempfile.mkstemp()[0], 40_000)
            if next(numbers) % 5 == 0:
                threading.Thread(target=threading.Event().wait, daemon=True).start()
  apps: {django: {}}
readiness-needs-what-requests-need:
  about: The readiness probe needs the database, but so does one of the requests.
  finds: []
  only: [dependency-refuses:postgres]
  options: [--outage=10s]
  requests: [--request=GET ingress/api/items, --request=GET ingress/api/about]
  container: {readinessProbe: {httpGet: {path: /ready}, periodSeconds: 1}}
  replace:
    server.mjs:
      "const app = express();": |
        const app = express();
        app.get('/about', (request, response) => response.send('a shop'));
        app.get('/ready', async (request, response) => response.json((await pool.query('SELECT 1')).rows));
  apps: {express: {}}
