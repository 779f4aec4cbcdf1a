# nginx from Debian's package (docs/guides/operating/images.md makes the image), without root: it serves the files of a ConfigMap.
apiVersion: v1
kind: ConfigMap
metadata: {name: nginx-config}
data:
  nginx.conf: |
    daemon off;
    pid /tmp/nginx.pid;
    error_log stderr;
    events {}
    http {
      include /etc/nginx/mime.types;
      access_log /dev/stdout;
      server {
        listen 8080;
        root /srv/www;
      }
    }
---
apiVersion: v1
kind: ConfigMap
metadata: {name: nginx-pages}
data:
  index.html: |
    <h1>Hello from nginx</h1>
---
apiVersion: v1
kind: Service
metadata: {name: nginx}
spec:
  selector: {app: nginx}
  ports: [{name: http, port: 80, targetPort: http}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: nginx}
spec:
  selector:
    matchLabels: {app: nginx}
  template:
    metadata:
      labels: {app: nginx}
    spec:
      securityContext: {runAsNonRoot: true}
      containers:
        - name: nginx
          image: debian-nginx:1
          command: [nginx, -c, /config/nginx.conf]
          ports: [{name: http, containerPort: 8080}]
          readinessProbe:
            httpGet: {path: /, port: http}
            periodSeconds: 2
          volumeMounts:
            - {name: config, mountPath: /config}
            - {name: pages, mountPath: /srv/www}
      volumes:
        - {name: config, configMap: {name: nginx-config}}
        - {name: pages, configMap: {name: nginx-pages}}
