# Neither workload says how many replicas it has, and neither trigger finds work here.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: main
          image: busybox:1.35
          command: [sh, -c, "mkdir /www; echo hi >/www/index.html; trap 'exit 0' TERM; httpd -f -p 8080 -h /www & wait"]
          readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 1, timeoutSeconds: 5}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: nightly}
spec:
  selector: {matchLabels: {app: nightly}}
  template:
    metadata: {labels: {app: nightly}}
    spec:
      containers:
        - name: main
          image: busybox:1.35
          command: [sh, -c, "mkdir /www; echo hi >/www/index.html; trap 'exit 0' TERM; httpd -f -p 8080 -h /www & wait"]
          readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 1, timeoutSeconds: 5}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: web}
spec:
  scaleTargetRef: {name: web}
  minReplicaCount: 3
  fallback: {failureThreshold: 1, replicas: 6}
  triggers: [{type: aws-sqs-queue, metadata: {queueURL: orders, awsRegion: eu-west-1}}]
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: nightly}
spec:
  scaleTargetRef: {name: nightly}
  triggers: [{type: cron, metadata: {timezone: UTC, start: "0 0 29 2 *", end: "1 0 29 2 *", desiredReplicas: "1"}}]
---
apiVersion: autoscaling.k8s.io/v1
kind: VerticalPodAutoscaler
metadata: {name: web}
spec: {targetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}
---
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: reports}
spec: {instances: 3}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: web
  annotations:
    alb.ingress.kubernetes.io/actions.tls: '{"type": "redirect", "redirectConfig": {"protocol": "HTTPS", "statusCode": "HTTP_301"}}'
    nginx.ingress.kubernetes.io/configuration-snippet: 'more_set_headers "X-Frame-Options: DENY";'
spec:
  ingressClassName: alb
  rules:
    - host: web.example.com
      http:
        paths:
          - {path: /*, pathType: ImplementationSpecific, backend: {service: {name: tls, port: {name: use-annotation}}}}
          - {path: /*, pathType: ImplementationSpecific, backend: {service: {name: web, port: {number: 80}}}}
