# A Deployment whose requests are too low, and a VPA that raises them, in place if possible.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: thin
spec:
  replicas: 2
  selector: {matchLabels: {app: thin}}
  template:
    metadata: {labels: {app: thin}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: busybox:1.35
        command: [sh, -c, "trap exit TERM; while :; do sleep 1; done"]
        resources:
          requests: {cpu: 10m, memory: 10Mi}
---
apiVersion: autoscaling.k8s.io/v1
kind: VerticalPodAutoscaler
metadata:
  name: thin
spec:
  targetRef: {apiVersion: apps/v1, kind: Deployment, name: thin}
  updatePolicy: {updateMode: InPlaceOrRecreate}
  resourcePolicy:
    containerPolicies:
    - containerName: "*"
      maxAllowed: {cpu: "1", memory: 64Mi}
