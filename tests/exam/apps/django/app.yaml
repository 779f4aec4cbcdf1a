about: Django with gunicorn, psycopg and a migration hook. Its step upgrades it to a version with one more column.
image: django
server: web
dependencies: [postgres]
requests: [--request, GET ingress/web/items --contains tea]
values:
  env:
    DB_PASSWORD: {valueFrom: {secretKeyRef: {name: postgres, key: password}}}
    DJANGO_SETTINGS_MODULE: {value: settings}
  migrate: [python3, -m, django, migrate, --noinput]
  ingress: {service: web}
  workloads:
    web:
      service: {ports: [{name: http, port: 8080}]}
      containers:
        web:
          command: [python3, -m, gunicorn, -c, /app/gunicorn.conf.py, "django.core.wsgi:get_wsgi_application()"]
          ports: [{name: http, containerPort: 8080}]
          # Requests that wait for the database can use every thread, and a restart would not help then.
          livenessProbe: {httpGet: null, tcpSocket: {port: http}}
step:
  values:
    files:
      shop/migrations/0002_price.py: |
        from django.db import migrations, models


        class Migration(migrations.Migration):
            dependencies = [("shop", "0001_initial")]
            operations = [migrations.AddField("Product", "price", models.IntegerField(null=True))]
  replace:
    shop/models.py:
      "    name = models.TextField()\n": "    name = models.TextField()\n    price = models.IntegerField(null=True)\n"
