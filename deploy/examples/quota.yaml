# A quota for namespace `team`, with limits and defaults for each container.
apiVersion: v1
kind: ResourceQuota
metadata: {name: team, namespace: team}
spec:
  hard:
    pods: "3"
    requests.cpu: "1"
    limits.memory: 512Mi
    services.nodeports: "0"
    count/deployments.apps: "2"
---
apiVersion: v1
kind: LimitRange
metadata: {name: team, namespace: team}
spec:
  limits:
  - type: Container
    max: {cpu: 500m, memory: 256Mi}
    default: {cpu: 200m, memory: 64Mi}
    defaultRequest: {cpu: 100m}
