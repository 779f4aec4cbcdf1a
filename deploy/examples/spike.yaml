# A small web application that uses CPU time for each request, with its Service and autoscaler.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 1
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 30
      containers:
      - name: shop
        image: busybox:1.35
        # On shutdown, it keeps serving until the Service stops routing to it, and then finishes open requests.
        command:
        - sh
        - -c
        - |
          mkdir -p /tmp/www/cgi-bin
          cat > /tmp/www/cgi-bin/buy <<'END'
          #!/bin/sh
          i=0; while [ $i -lt 2500 ]; do i=$((i+1)); done
          printf 'Content-Type: text/plain\r\n\r\n%s\n' "$(hostname)"
          END
          chmod +x /tmp/www/cgi-bin/buy
          httpd -f -p 8080 -h /tmp/www &
          server=$!
          trap 'sleep 3; kill $server; while pidof httpd >/dev/null; do sleep 0.1; done; exit 0' TERM
          wait
        ports: [{containerPort: 8080}]
        resources:
          requests: {cpu: 200m, memory: 16Mi}
        readinessProbe:
          tcpSocket: {port: 8080}
          periodSeconds: 1
---
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector: {app: shop}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: shop
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: shop}
  minReplicas: 1
  maxReplicas: 6
  metrics:
  - type: Resource
    resource: {name: cpu, target: {type: Utilization, averageUtilization: 20}}
  behavior:
    scaleDown: {stabilizationWindowSeconds: 15}
