# Scales on CPU as the HPA does, but has the pods for the peak running five minutes before it is due.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: api-server, namespace: production}
spec:
  scaleTargetRef: {name: api-server}
  minReplicaCount: 3
  maxReplicaCount: 40
  triggers:
  - type: cron
    metadata: {timezone: UTC, start: "55 8 * * *", end: "10 9 * * *", desiredReplicas: "35"}
  - type: cpu
    metricType: Utilization
    metadata: {value: "80"}
