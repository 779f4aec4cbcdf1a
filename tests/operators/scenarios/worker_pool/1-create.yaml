apiVersion: example.com/v1
kind: WorkerPool
metadata: {name: ray}
spec: {replicas: 1}
