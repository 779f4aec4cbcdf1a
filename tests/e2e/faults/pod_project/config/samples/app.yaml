apiVersion: example.com/v1
kind: App
metadata: {name: web}
spec: {replicas: 1}
