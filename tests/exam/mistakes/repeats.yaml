error-reply-counts-as-done:
  about: The worker takes any response of the carrier for success.
  finds: [dropped-on-error deployment/worker]
  only: [dependency-errors:carrier]
  options: [--outage=6s, --recovery-timeout=15s]
  apps:
    ruby:
      replace:
        worker.rb: {".value # This raises unless the status is 2xx.": ""}
      corrected: {}
    celery:
      requests: &once
        - --request=POST ingress/api/orders/{key}
        - --eventually=GET service/carrier/shipments/{key} --once shipped
        - --rate=4
      # Here, a carrier keeps the shipments, and does its work once for each idempotency key.
      values: &carrier
        files:
          carrier.py: |
            import http.client, uuid
            import flask
            from shop import store

            carrier = flask.Flask("carrier")


            @carrier.post("/shipments/<order>")
            def add(order):
                store.sadd(f"shipments:{order}", flask.request.headers.get("Idempotency-Key", uuid.uuid4().hex))
                return "ok", 201


            @carrier.get("/shipments/<order>")
            def read(order):
                count = store.scard(f"shipments:{order}")
                return "shipped\n" * count, 200 if count else 404


            def send(order, headers):
                link = http.client.HTTPConnection("carrier", 8080, timeout=4)
                try:
                    link.request("POST", f"/shipments/{order}", headers=headers)
                    return link.getresponse().status
                finally:
                    link.close()
        workloads:
          carrier:
            kind: Deployment
            spec: {replicas: 2}
            pod: {terminationGracePeriodSeconds: 5}
            isSpread: true
            pdb: {maxUnavailable: 1}
            service: {ports: [{name: http, port: 8080}]}
            containers:
              carrier:
                command: [python3, -m, gunicorn, --bind=:8080, --threads=4, --worker-tmp-dir=/dev/shm, "carrier:carrier"]
                readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2, timeoutSeconds: 5}
      replace:
        shop.py:
          <<: &imports
            "    time.sleep(0.1)": "    from carrier import send\n"
            "except redis.RedisError as error:": "except OSError as error:"
          'return store.set(f"shipped:{order}", 1)': 'return send(order, {"Idempotency-Key": order})'
      corrected: &idempotent
        values: *carrier
        replace:
          shop.py:
            <<: *imports
            'return store.set(f"shipped:{order}", 1)': |-
              if send(order, {"Idempotency-Key": order}) == 201:
                              return None
                          time.sleep(1)
every-job-runs-twice:
  about: Each order is taken twice, and the carrier gets no idempotency key.
  finds: [repeated-work deployment/worker]
  only: [without-faults]
  apps:
    ruby:
      replace:
        worker.rb: {"now() + interval '8 seconds'": due, ", 'Idempotency-Key' => key": ""}
        carrier.ru: {sleep 0.05: sleep 0.12}
        web.ru: {'"shipped\n" * shipments.size': '"shipped"'}
      corrected: {}
    celery:
      requests: *once
      values: *carrier
      replace:
        shop.py:
          <<: *imports
          'return store.set(f"shipped:{order}", 1)': 'return send(order, {})'
          '    return "accepted", 202': "    ship.delay(order)\n    return \"accepted\", 202"
      corrected: *idempotent
retries-without-idempotency-key:
  about: The worker calls the carrier again if it gets no reply, and the carrier cannot tell that from a new order.
  finds: [risk repeated-work deployment/worker]
  only: [replies-lost:carrier]
  apps:
    ruby:
      replace:
        worker.rb: {", 'Idempotency-Key' => key": ""}
      corrected: {}
    celery:
      # Only --once proves that the work was done twice.
      finds: [repeated-work deployment/worker]
      requests: *once
      values: *carrier
      replace:
        shop.py:
          <<: *imports
          'return store.set(f"shipped:{order}", 1)': 'return send(order, {})'
      corrected: *idempotent
retries-an-insert:
  about: The server repeats an INSERT after any error, although the database may have committed it.
  finds: [repeated-work]
  only: [replies-lost:postgres]
  apps:
    express:
      requests: ["--request=POST ingress/api/items/{key}", "--eventually=GET ingress/api/items/{key} --once {key}"]
      replace:
        server.mjs:
          "app.get('/popular'": &node-insert |
            const add = (name) => pool.query(INSERT, [name]);
            app.post('/items/:name', async ({ params: { name } }, response) => {
              await add(name).catch(() => add(name));
              response.send('added');
            });
            app.get('/items/:name', async ({ params: { name } }, response) => {
              response.json((await pool.query('SELECT name FROM items WHERE name = $1', [name])).rows);
            });
            app.get('/popular'
          "const app = ": "const INSERT = 'INSERT INTO items (name) VALUES ($1)';\nconst app = "
      corrected:
        replace:
          server.mjs:
            "app.get('/popular'": *node-insert
            "const app = ": |
              const INSERT = 'INSERT INTO items (name) SELECT $1::text WHERE NOT EXISTS (SELECT FROM items WHERE name = $1)';
              const app =
    django:
      requests: ["--request=POST ingress/web/items/{key}", "--eventually=GET ingress/web/items/{key} --once {key}"]
      replace:
        shop/urls.py:
          "urlpatterns = [": &python-insert |
            def item(request, name):
                from django.db import connection

                try:
                    if request.method == "GET":
                        return JsonResponse({"items": [each.name for each in Product.objects.filter(name=name)]})
                    try:
                        add(name=name)
                    except DatabaseError:
                        connection.close()
                        add(name=name)
                except DatabaseError:
                    return JsonResponse({"error": "unavailable"}, status=503)
                return HttpResponse("added")


            urlpatterns = [path("items/<name>", item),
          "def healthz(": "add = Product.objects.create\n\n\ndef healthz("
      corrected:
        replace:
          shop/urls.py:
            "urlpatterns = [": *python-insert
            "def healthz(": "add = Product.objects.get_or_create\n\n\ndef healthz("
