# The web application. It is busybox's HTTP server, because every cluster has that image without a registry.
apiVersion: v1
kind: ConfigMap
metadata: {name: api}
data:
  healthz: ok
  # The server runs this script for each request to /.
  index.cgi: |
    #!/bin/sh
    if products=$(wget -q -T 2 -O - http://db/${TABLE:-products}); then
      printf 'Content-Type: text/plain\r\n\r\nShop %s sells %s.\n' "$VERSION" "$products"
    else
      echo "cannot read the table ${TABLE:-products}" >&2
      printf 'Status: 503 Service Unavailable\r\n\r\nThe database is unavailable.\n'
    fi
  {{- if .Values.orders.enabled }}
  # These pass /cgi-bin/orders/KEY and /cgi-bin/shipments/KEY on to the queue.
  {{- range $name, $action := dict "orders" "add" "shipments" "shipment" }}
  {{ $name }}: |
    #!/bin/sh
    if output=$(wget -q -T 2 -O - "http://queue/cgi-bin/queue/{{ $action }}$PATH_INFO" 2>&1); then
      printf 'Content-Type: text/plain\r\n\r\n%s\n' "$output"
    else
      case $output in *404*) printf 'Status: 404 Not Found\r\n\r\n' ;; *) printf 'Status: 503 No Queue\r\n\r\n' ;; esac
    fi
  {{- end }}
  {{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {app: api}
  template:
    metadata:
      labels: {app: api}
    spec:
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: api}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: api
          image: busybox:1.35
          # Like most servers, it stops accepting connections as soon as it receives SIGTERM.
          command: [sh, -c, "trap 'exit 0' TERM; httpd -f -p 8080 -h /www & wait $!"]
          env:
            - {name: VERSION, value: {{ .Values.version | quote }}}
            {{- if and .Values.migrations.enabled (ge (int .Values.version) 2) }}
            - {name: TABLE, value: items}
            {{- end }}
          ports: [{name: http, containerPort: 8080}]
          readinessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: {{ .Values.livenessPath | quote }}, port: http}
            periodSeconds: 2
            timeoutSeconds: 3
          {{- if int .Values.preStopSeconds }}
          lifecycle:
            preStop:
              sleep: {seconds: {{ int .Values.preStopSeconds }}}
          {{- end }}
          volumeMounts:
            - {name: www, mountPath: /www}
      volumes:
        - name: www
          configMap:
            name: api
            items:
              - {key: healthz, path: healthz}
              - {key: index.cgi, path: cgi-bin/index.cgi, mode: 0755}
              {{- if .Values.orders.enabled }}
              - {key: orders, path: cgi-bin/orders, mode: 0755}
              - {key: shipments, path: cgi-bin/shipments, mode: 0755}
              {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: api}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: api}
---
apiVersion: v1
kind: Service
metadata: {name: api}
spec:
  selector: {app: api}
  ports: [{name: http, port: 80, targetPort: http}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  rules:
    - host: shop.example.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: api
                port: {name: http}
