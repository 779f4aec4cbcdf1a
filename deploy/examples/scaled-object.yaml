# Scales workers by the length of a Redis queue, and starts some in advance on weekdays.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  replicas: 0
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: busybox:1.35
        command: [sh, -c, "trap exit TERM; while :; do sleep 1; done"]
---
apiVersion: scaling.argosy.io/v1alpha1
kind: ScaledObject
metadata: {name: worker}
spec:
  scaleTargetRef: {name: worker}      # a Deployment, unless apiVersion and kind say otherwise
  minReplicaCount: 0
  maxReplicaCount: 20
  pollingInterval: 30                 # seconds
  cooldownPeriod: 300                 # idle seconds before scaling down to the minimum
  advanced: {horizontalPodAutoscalerConfig: {behavior: {scaleDown: {stabilizationWindowSeconds: 300}}}}
  triggers:
  - type: redis
    metadata: {address: "queue.default.svc:6379", listName: jobs, listLength: "5"}
  - type: cron                        # pre-warming
    metadata: {timezone: Europe/Berlin, start: "0 8 * * 1-5", end: "0 18 * * 1-5", desiredReplicas: "6"}
