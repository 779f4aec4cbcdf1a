# The application's dependency. It stands in for a database, and serves the list of products over HTTP.
apiVersion: v1
kind: ConfigMap
metadata: {name: db}
data:
  products: tea and rice
  {{- if .Values.migrations.enabled }}
  migrate: |
    #!/bin/sh
    [ -e /data/items ] || cp /data/products /data/items
    [ "$QUERY_STRING" = copy ] || rm -f /data/products
    printf 'Content-Type: text/plain\r\n\r\nmigrated\n'
  {{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db}
    spec:
      containers:
        - name: db
          image: busybox:1.35
          command: [sh, -c, "trap 'exit 0' TERM; httpd -f -p 8080 -h /data & wait $!"]
          ports: [{name: http, containerPort: 8080}]
          readinessProbe:
            {{- if .Values.migrations.enabled }}
            tcpSocket: {port: http}
            {{- else }}
            httpGet: {path: /products, port: http}
            {{- end }}
            periodSeconds: 2
            timeoutSeconds: 3
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          volumeMounts:
            - {name: data, mountPath: /data}
      {{- if .Values.migrations.enabled }}
      initContainers:
        - name: seed
          image: busybox:1.35
          command: [sh, -ec, "mkdir -p /data/cgi-bin; cp /seed/migrate /data/cgi-bin; [ -e /data/items ] || cp /seed/products /data"]
          volumeMounts:
            - {name: seed, mountPath: /seed}
            - {name: data, mountPath: /data}
      volumes:
        - {name: seed, configMap: {name: db, defaultMode: 0755}}
        - {name: data, persistentVolumeClaim: {claimName: db}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: db}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 10Mi}}
      {{- else }}
      volumes:
        - {name: data, configMap: {name: db}}
      {{- end }}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  selector: {app: db}
  ports: [{name: http, port: 80, targetPort: http}]
