about: Sinatra on Puma, with a worker that takes orders from PostgreSQL and hands them to a carrier over HTTP.
image: ruby
server: web
dependencies: [postgres]
requests: [--request, "POST ingress/web/orders/{key}", --eventually, "GET ingress/web/shipments/{key}", --rate, "5"]
values:
  env:
    PGPASSWORD: {valueFrom: {secretKeyRef: {name: postgres, key: password}}}
    RACK_ENV: {value: production}
    RUBYLIB: {value: /app}
  migrate: [ruby, /app/migrate.rb]
  ingress: {service: web}
  workloads:
    web:
      service: {ports: [{name: http, port: 8080}]}
      containers:
        web:
          command: [puma, -C, /app/puma_settings.rb, /app/web.ru]
          ports: [{name: http, containerPort: 8080}]
          livenessProbe: {httpGet: null, tcpSocket: {port: http}}
    carrier:
      service: {ports: [{name: http, port: 8080}]}
      containers:
        carrier:
          command: [puma, -C, /app/puma_settings.rb, /app/carrier.ru]
          ports: [{name: http, containerPort: 8080}]
          livenessProbe: {httpGet: null, tcpSocket: {port: http}}
    worker:
      containers:
        worker: {command: [ruby, /app/worker.rb]}
