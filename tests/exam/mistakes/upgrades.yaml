# Mistakes that an upgrade brings.
generated-secret:
  about: The chart generates a new token in each upgrade, which old and new pods do not share.
  finds: [upgrade-changes-secret secret/token]
  only: [upgrade]
  options: [--recovery-timeout=10s, --timeout=5s]
  values:
    objects:
      token: |
        {apiVersion: v1, kind: Secret, metadata: {name: token}, stringData: {token: {{ randAlpha 20 }} }}
  apps: {go: {}}
migration-breaks-old-version:
  about: The migration renames what the running version still uses.
  finds: [step-breaks-old-pods]
  only: [step]
  apps:
    django:
      step: &django-renames
        values:
          files:
            shop/migrations/0002_rename.py: |
              from django.db import migrations


              class Migration(migrations.Migration):
                  dependencies = [("shop", "0001_initial")]
                  operations = [migrations.AlterModelTable("Product", "products")]
        replace:
          shop/models.py:
            "    name = models.TextField()\n": |2
                  name = models.TextField()

                  class Meta:
                      db_table = "products"
    ruby:
      container: {readinessProbe: {initialDelaySeconds: 6, periodSeconds: 1}}
      requests: ["--request=POST ingress/web/orders/1"]
      step:
        replace:
          migrate.rb: {"shipments (key)')\n": "shipments (key)')\nDatabase.query('ALTER TABLE orders RENAME TO jobs')\n"}
          web.ru: {INTO orders: INTO jobs}
          worker.rb: {UPDATE orders: UPDATE jobs, key FROM orders: key FROM jobs, DELETE FROM orders: DELETE FROM jobs}
migration-breaks-singleton:
  about: The same for a declared singleton, whose errors are excused only while it restarts.
  finds: [step-breaks-old-pods]
  only: [step]
  options: [--singleton=deployment/web]
  workload: {spec: {replicas: 1}}
  container: {readinessProbe: {initialDelaySeconds: 8, periodSeconds: 1}}
  apps:
    django: {step: *django-renames}
migration-holds-lock:
  about: The migration locks a table that the requests read.
  finds: [step-blocks-requests]
  only: [step]
  step:
    values:
      files:
        shop/migrations/0002_backfill.py: |
          from django.db import migrations


          class Migration(migrations.Migration):
              dependencies = [("shop", "0001_initial")]
              operations = [migrations.RunSQL(["LOCK shop_product", "SELECT pg_sleep(4)", "SELECT pg_sleep(4)"])]
  apps: {django: {}}
migration-missing:
  about: The new version reads a column that no migration has added.
  finds: [new-pods-fail]
  only: [step]
  options: [--recovery-timeout=10s, --timeout=5s]
  apps:
    django:
      step:
        replace:
          shop/models.py: {"    name = models.TextField()\n": "    name = models.TextField()\n    sku = models.TextField()\n"}
new-liveness-needs-database:
  about: Only the new version has a liveness probe that needs the database.
  finds: [liveness-needs-dependency]
  only: [step, dependency-refuses:postgres]
  options: [--outage=6s]
  step:
    container:
      livenessProbe:
        {tcpSocket: null, httpGet: {path: /items, port: http}, periodSeconds: 1, terminationGracePeriodSeconds: 1}
  apps: {django: {}}
selector-has-version:
  about: The Service selects the version, so it has no endpoints until a new pod is ready.
  finds: [selector-changes]
  only: [step]
  workload: {podMetadata: {labels: {version: one}}, service: {selector: {version: one}}}
  step:
    workload: {podMetadata: {labels: {version: two}}, service: {selector: {version: two}}}
    container: {command: [sh, -c, sleep 5; exec shop front]}
  apps: {go: {}}
stream-becomes-page:
  about: The new version answers the request for server-sent events with an HTML page.
  finds: [new-pods-fail]
  only: [step]
  options: [--recovery-timeout=10s, --timeout=5s]
  requests: [--request=STREAM ingress/chat/events]
  replace:
    server.mjs:
      "createServer((request, response) => response": |-
        createServer((request, response) => request.url === '/events'
          ? response.writeHead(200, { 'Content-Type': 'text/event-stream', 'X-Accel-Buffering': 'no' }).write('data: hi\n\n')
          : response
      "  clearInterval(heartbeat);": "  clearInterval(heartbeat);\n  server.closeAllConnections();"
  step:
    replace:
      server.mjs: {text/event-stream: text/html, "write('data: hi\\n\\n')": "end('<h1>Please log in</h1>')"}
  apps: {chat: {}}
