about: Express with pg, and with ioredis for an optional cache.
image: node
server: api
dependencies: [postgres, redis]
requests:
  - --request
  - GET ingress/api/items --contains tea
  - --request
  - GET ingress/api/popular --contains tea
  - --optional
  - redis
values:
  env:
    DB_PASSWORD: {valueFrom: {secretKeyRef: {name: postgres, key: password}}}
    REDIS_PASSWORD: {valueFrom: {secretKeyRef: {name: redis, key: password}}}
    NODE_ENV: {value: production}
  ingress: {service: api}
  workloads:
    api:
      service: {ports: [{name: http, port: 8080}]}
      containers:
        api:
          command: [node, /app/server.mjs]
          ports: [{name: http, containerPort: 8080}]
