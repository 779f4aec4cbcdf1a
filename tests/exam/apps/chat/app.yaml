about: A StatefulSet of WebSocket servers on Node.js, which share their messages through Redis.
image: node
server: chat
dependencies: [redis]
requests: [--request, WS ingress/chat/socket -d hello --contains hello]
values:
  env:
    REDIS_PASSWORD: {valueFrom: {secretKeyRef: {name: redis, key: password}}}
  ingress:
    service: chat
    annotations:
      nginx.ingress.kubernetes.io/proxy-read-timeout: "3600"
      nginx.ingress.kubernetes.io/proxy-send-timeout: "3600"
  workloads:
    chat:
      kind: StatefulSet
      spec: {strategy: null, serviceName: chat}
      service: {ports: [{name: http, port: 8080}]}
      containers:
        chat:
          command: [node, /app/server.mjs]
          ports: [{name: http, containerPort: 8080}]
