about: PHP-FPM behind nginx in one pod, without a dependency.
image: php
server: web
requests: [--request, GET ingress/web/items --contains tea]
values:
  ingress: {service: web}
  workloads:
    web:
      service: {ports: [{name: http, port: 8080}]}
      containers:
        # Both programs stop gracefully on SIGQUIT, and at once on SIGTERM.
        nginx:
          command: [nginx, -e, stderr, -c, /app/nginx.conf]
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /ping}}
          lifecycle: {preStop: {sleep: null, exec: {command: [sh, -c, "sleep 5; kill -QUIT 1; sleep 30"]}}}
        php:
          command: [php-fpm8.2, -F, -y, /app/fpm.conf]
          startupProbe: {tcpSocket: {port: 9000}, periodSeconds: 1, failureThreshold: 60}
          livenessProbe: {tcpSocket: {port: 9000}, periodSeconds: 5, timeoutSeconds: 5}
          lifecycle: {preStop: {exec: {command: [sh, -c, "sleep 7; kill -QUIT 1; sleep 30"]}}}
