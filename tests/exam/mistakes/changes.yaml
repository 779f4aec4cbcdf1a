# Mistakes that a new version brings, each with a corrected variant. The rest of an entry is the released version.
change-drops-column:
  about: The migration drops a column that the released version still reads.
  finds: [step-breaks-old-pods, risk rollback-fails]
  only: &upgrade [upgrade]
  values:
    files:
      shop/migrations/0002_price.py: |
        from django.db import migrations, models


        class Migration(migrations.Migration):
            dependencies = [("shop", "0001_initial")]
            operations = [migrations.AddField("Product", "price", models.IntegerField(null=True))]
  replace:
    shop/models.py: {"    name = models.TextField()\n": "    name = models.TextField()\n    price = models.IntegerField(null=True)\n"}
  change:
    replace: &without-price
      shop/models.py: {"    price = models.IntegerField(null=True)\n": ""}
    values:
      files:
        shop/migrations/0003_no_price.py: |
          from django.db import migrations


          class Migration(migrations.Migration):
              dependencies = [("shop", "0002_price")]
              operations = [migrations.RemoveField("Product", "price")]
  corrected: {replace: *without-price}
  apps: {django: {}}
change-lacks-migration:
  about: The new version reads a column that no migration adds.
  finds: [new-pods-fail]
  only: *upgrade
  options: &short-waits [--recovery-timeout=20s, --timeout=5s]
  change:
    replace: &with-sku
      shop/models.py: {"    name = models.TextField()\n": "    name = models.TextField()\n    sku = models.TextField(null=True)\n"}
  corrected:
    replace: *with-sku
    values:
      files:
        shop/migrations/0002_sku.py: |
          from django.db import migrations, models


          class Migration(migrations.Migration):
              dependencies = [("shop", "0001_initial")]
              operations = [migrations.AddField("Product", "sku", models.TextField(null=True))]
  apps: {django: {}}
change-locks-table:
  about: The migration locks a table that the requests read.
  finds: [step-blocks-requests]
  only: *upgrade
  change:
    values:
      files:
        shop/migrations/0002_backfill.py: |
          from django.db import migrations


          class Migration(migrations.Migration):
              dependencies = [("shop", "0001_initial")]
              operations = [migrations.RunSQL(["LOCK shop_product", "SELECT pg_sleep(4)", "SELECT pg_sleep(4)"])]
  corrected:
    values:
      files:
        shop/migrations/0002_backfill.py: |
          from django.db import migrations


          class Migration(migrations.Migration):
              dependencies = [("shop", "0001_initial")]
              operations = [migrations.RunSQL(["SELECT pg_sleep(4)", "SELECT pg_sleep(4)"])]
  apps: {django: {}}
change-of-cache-entry:
  about: The new version caches an object under the key where the released version expects a list.
  finds: [step-breaks-old-pods]
  only: *upgrade
  replace:
    server.mjs:
      "response.type('json').send(body);": "response.json(JSON.parse(body).map((each) => each.name));"
      "'EX', 30": "'EX', 1"
  change:
    replace:
      server.mjs: &caches-object
        "JSON.stringify((await pool.query('SELECT id, name FROM items LIMIT 3')).rows)": "JSON.stringify({ rows: (await pool.query('SELECT id, name FROM items LIMIT 3')).rows })"
        "JSON.parse(body).map(": "(JSON.parse(body).rows ?? JSON.parse(body)).map("
  corrected:
    replace:
      server.mjs: {<<: *caches-object, "get('popular')": "get('popular:2')", "set('popular'": "set('popular:2'"}
  apps: {express: {}}
change-of-queued-job:
  about: The new version queues jobs in a format that the released workers misread.
  finds: [old-workers-lose-new-jobs deployment/worker]
  only: *upgrade
  options: *short-waits
  change:
    replace:
      web.ru: {"ON CONFLICT DO NOTHING', key)": "ON CONFLICT DO NOTHING', \"v2-#{key}\")"}
      worker.rb: &reads-both {"    ship(key)\n": "    ship(key.delete_prefix('v2-'))\n"}
  corrected:
    replace: {worker.rb: *reads-both}
  apps: {ruby: {}}
change-of-selector:
  about: The Deployment's selector gets a further label, which Kubernetes does not allow.
  finds: [upgrade-is-rejected]
  only: *upgrade
  change:
    workload: {selector: {tier: web}, podMetadata: {labels: {tier: web}}}
  corrected:
    workload: {podMetadata: {labels: {tier: web}}}
  apps: {go: {}}
change-regenerates-password:
  about: The new chart generates its token, so old and new pods have different ones.
  finds: [upgrade-changes-secret secret/token]
  only: *upgrade
  options: *short-waits
  change:
    values:
      env: &new-setting {VERSION: {value: "2"}}
      objects:
        token: |
          {apiVersion: v1, kind: Secret, metadata: {name: token}, stringData: {token: {{ randAlpha 20 }} }}
  corrected: {values: {env: *new-setting}}
  apps: {go: {}}
change-renames-service:
  about: A Service gets a new name, while the released pods still call the old one.
  finds: [risk service-is-removed]
  only: *upgrade
  change:
    values:
      workloads: {prices: {service: null}}
      env: &new-address {PRICES_URL: {value: "http://pricing:8080/prices"}}
      objects: &new-service
        pricing: |
          {apiVersion: v1, kind: Service, metadata: {name: pricing}, spec: {selector: {app: prices}, ports: [{name: http, port: 8080}]}}
  corrected:
    values: {objects: *new-service}
  apps: {go: {}}
change-queries-each-row:
  about: The new version sends a query for each row.
  finds: [risk calls-dependency-more]
  only: *upgrade
  change:
    replace:
      server.mjs:
        "app.get('/items', async (request, response) =>": |-
          app.use('/items', async (request, response, next) => {
            for (let id = 1; id <= 20; id += 1) await pool.query('SELECT name FROM items WHERE id = $1', [id]);
            next();
          });
          app.get('/items', async (request, response) =>
  corrected:
    replace:
      server.mjs: {"FROM items LIMIT 20": "FROM items WHERE id <= 20"}
  apps: {express: {}}
change-adds-weakness:
  about: The released version lacks a preStop hook, and the new one also gets a liveness probe that needs its backend.
  finds: [liveness-needs-dependency]
  only: [rollout:front, dependency-refuses:prices]
  options: [--outage=6s]
  container: {lifecycle: null}
  change:
    container:
      livenessProbe: {httpGet: {path: /items}, periodSeconds: 1, terminationGracePeriodSeconds: 1}
  corrected: {values: {env: *new-setting}}
  apps: {go: {}}
change-fails-chart-test:
  about: The new version drops a path that only the chart's test requests.
  finds: [helm-test-fails helm/app]
  only: *upgrade
  values:
    objects:
      smoke: |
        apiVersion: v1
        kind: Pod
        metadata: {name: smoke, annotations: {helm.sh/hook: test}}
        spec:
          restartPolicy: Never
          containers:
            - name: smoke
              image: {{ .Values.image }}
              command: [node, -e, "fetch('http://api:8080/about').then((reply) => process.exit(reply.ok ? 0 : 1))"]
  replace:
    server.mjs: {"app.get('/items',": "app.get('/about', (request, response) => response.send('shop'));\napp.get('/items',"}
  change:
    replace:
      server.mjs: {"'/about'": "'/info'"}
  corrected:
    replace:
      server.mjs: {"'/about'": "['/about', '/info']"}
  apps: {express: {}}
