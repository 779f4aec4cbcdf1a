# Scales on the request rate, which keeps rising when the pods' CPU is already at its limit, and in one step.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: api-server, namespace: production}
spec:
  scaleTargetRef: {name: api-server}
  minReplicaCount: 3
  maxReplicaCount: 40
  advanced:
    horizontalPodAutoscalerConfig:
      behavior: {scaleUp: {policies: [{type: Pods, value: 40, periodSeconds: 15}]}}
  triggers:
  - type: prometheus
    metadata:
      serverAddress: http://prometheus.monitoring:9090
      query: sum(rate(nginx_ingress_controller_requests{service="api-server"}[30s]))
      threshold: "40"
