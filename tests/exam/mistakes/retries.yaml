# Each corrected variant retries too, but with a backoff and within a budget.
retry-storm:
  about: A client tries three times, so a backend with a queue never catches up after it has stood still.
  finds: [retry-storm]
  only: [overload:stock]
  options: [--recovery-timeout=30s, --singleton=deployment/stock]
  apps:
    express:
      requests: [--request=GET ingress/api/stock]
      values: &node-stock
        files:
          stock.mjs: |
            import { createServer } from 'node:http';
            import { setTimeout } from 'node:timers/promises';

            let queue = Promise.resolve();
            createServer((request, response) => {
              queue = queue.then(() => setTimeout(40)).then(() => response.end('12'));
            }).listen(8080);
        workloads:
          stock:
            <<: &stock
              kind: Deployment
              spec: {replicas: 1}
              pod: {terminationGracePeriodSeconds: 1}
              service: {ports: [{name: http, port: 8080}]}
            containers:
              stock: {command: [node, /app/stock.mjs], readinessProbe: &listens {tcpSocket: {port: 8080}}}
      replace:
        server.mjs:
          "const app = express();": |
            const app = express();
            const call = () => fetch('http://stock:8080', { signal: AbortSignal.timeout(1000) });
            app.get('/stock', async (request, response) => response.send(await (await call().catch(call).catch(call)).text()));
      corrected:
        values: *node-stock
        replace:
          server.mjs:
            "const app = express();": |
              const app = express();
              const call = () => fetch('http://stock:8080', { signal: AbortSignal.timeout(1000) });
              app.get('/stock', async (request, response) => response.send(await (await retry(call)).text()));
            "const server = ": &node-budget |
              let budget = 3;
              async function retry(call, pause = 100) {
                try {
                  const result = await call();
                  budget = Math.min(3, budget + 0.1);
                  return result;
                } catch (error) {
                  if (budget < 1 || pause > 400) throw error;
                  budget -= 1;
                  await new Promise((resolve) => setTimeout(resolve, pause * (1 + Math.random())));
                  return retry(call, pause * 2);
                }
              }
              const server =
    django:
      requests: [--request=GET ingress/web/stock]
      values: &python-stock
        files:
          stock.py: |
            import socketserver, threading, time
            from http.server import BaseHTTPRequestHandler

            lock = threading.Lock()


            class Stock(BaseHTTPRequestHandler):
                def do_GET(self):
                    with lock:
                        time.sleep(0.04)
                    self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n12")


            class Server(socketserver.ThreadingTCPServer):
                request_queue_size = 1000

                def handle_error(self, request, address):
                    pass


            Server(("", 8080), Stock).serve_forever()
          budget.py: &python-budget |
            import random, time

            budget = 3.0


            def retry(call, errors, pause=0.1):
                global budget
                try:
                    result = call()
                except errors:
                    if budget < 1 or pause > 0.4:
                        raise
                    budget -= 1
                    time.sleep(pause * (1 + random.random()))
                    return retry(call, errors, pause * 2)
                budget = min(3.0, budget + 0.1)
                return result
        workloads:
          stock:
            <<: *stock
            containers:
              stock: {command: [python3, /app/stock.py], readinessProbe: *listens}
      replace:
        gunicorn.conf.py: &many-threads {threads = 8: threads = 40}
        shop/urls.py:
          "urlpatterns = [": |
            from urllib.request import urlopen


            def stock(request):
                for _ in range(3):
                    try:
                        return HttpResponse(urlopen("http://stock:8080", timeout=1).read())
                    except OSError:
                        pass
                return HttpResponse("unavailable", status=503)


            urlpatterns = [path("stock", stock),
      corrected:
        values: *python-stock
        replace:
          gunicorn.conf.py: *many-threads
          shop/urls.py:
            "urlpatterns = [": |
              from urllib.request import urlopen
              from budget import retry


              def stock(request):
                  try:
                      return HttpResponse(retry(lambda: urlopen("http://stock:8080", timeout=1).read(), OSError))
                  except OSError:
                      return HttpResponse("unavailable", status=503)


              urlpatterns = [path("stock", stock),
retries-at-once:
  about: A query is tried six times without a pause, so an outage multiplies the connections to the database.
  finds: [risk retries-multiply]
  only: [dependency-refuses:postgres]
  options: [--outage=6s]
  apps:
    express:
      requests: [--request=GET ingress/api/items]
      replace:
        server.mjs:
          "await pool.query('SELECT id, name FROM items LIMIT 20')": "await retry(() => pool.query('SELECT name FROM items'))"
          "const server = ": |
            function retry(call, left = 5) {
              return left ? call().catch(() => retry(call, left - 1)) : call();
            }
            const server =
      corrected:
        replace:
          server.mjs:
            "await pool.query('SELECT id, name FROM items LIMIT 20')": "await retry(() => pool.query('SELECT name FROM items'))"
            "const server = ": *node-budget
    django:
      replace:
        shop/urls.py:
          "list(Product.objects.values()[:20])": read(5)
          "def items(request):": |
            def read(left):
                try:
                    return list(Product.objects.values()[:20])
                except DatabaseError:
                    if not left:
                        raise
                    from django.db import connection

                    connection.close()
                    return read(left - 1)


            def items(request):
      corrected:
        values: {files: {budget.py: *python-budget}}
        replace:
          shop/urls.py:
            "list(Product.objects.values()[:20])": "retry(lambda: list(Product.objects.values()[:20]), DatabaseError)"
            "from .models": "from budget import retry\nfrom .models"
