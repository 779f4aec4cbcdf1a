apiVersion: v1
kind: Secret
metadata: {name: login}
stringData: {dsn: {{ randAlphaNum 12 | printf "Marker7%s" | quote }}, password: synapse}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data:
  SET: {{ .Values.licence | quote }}
  FILE: {{ .Values.tenant | quote }}
  serve: |
    echo "set $SET file $FILE secret $dsn" >/proc/1/fd/1
    while read -r line && [ ${#line} -gt 1 ]; do echo "got $line" >/proc/1/fd/1; done
    printf 'HTTP/1.1 500 Broken\r\nContent-Length: 0\r\nConnection: close\r\n\r\n'
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: matrix-synapse}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: busybox:1.35
        command: [nc, -ll, -p, "80", -e, sh, -c, 'eval "$serve"']
        envFrom: [{secretRef: {name: login}}, {configMapRef: {name: settings}}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{name: http, port: 80}]}
