apiVersion: example.com/v1
kind: Queue
metadata: {name: jobs}
spec: {replicas: 2}
