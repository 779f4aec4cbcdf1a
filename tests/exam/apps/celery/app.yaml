about: Flask and Celery workers, with RabbitMQ as the queue and Redis for the results.
image: celery
server: api
dependencies: [rabbitmq, redis]
requests: [--request, "POST ingress/api/orders/{key}", --eventually, "GET ingress/api/shipments/{key}", --rate, "5"]
values:
  env:
    REDIS_PASSWORD: {valueFrom: {secretKeyRef: {name: redis, key: password}}}
    RABBITMQ_PASSWORD: {valueFrom: {secretKeyRef: {name: rabbitmq, key: password}}}
  ingress: {service: api}
  workloads:
    api:
      service: {ports: [{name: http, port: 8080}]}
      containers:
        api:
          command:
            [python3, -m, gunicorn, --bind=:8080, --threads=8, --keep-alive=75, --worker-tmp-dir=/dev/shm, "shop:web"]
          ports: [{name: http, containerPort: 8080}]
          livenessProbe: {httpGet: null, tcpSocket: {port: http}}
    worker:
      containers:
        worker:
          command: [python3, -m, celery, -A, "shop:queue", worker, --without-gossip, --without-mingle]
