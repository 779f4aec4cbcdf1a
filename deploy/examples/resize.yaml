# A pod whose CPU is resized in place, and whose container restarts when its memory limit changes.
apiVersion: v1
kind: Pod
metadata: {name: resize}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: main
    image: busybox:1.35
    command: [sh, -c, "trap exit TERM; while :; do sleep 1; done"]
    resizePolicy:
    - {resourceName: cpu, restartPolicy: NotRequired}
    - {resourceName: memory, restartPolicy: RestartContainer}
    resources:
      requests: {cpu: 100m, memory: 16Mi}
      limits: {cpu: 200m, memory: 32Mi}
