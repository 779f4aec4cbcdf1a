apiVersion: v1
kind: ConfigMap
metadata: {name: root-ca}
data: {ttl: 5y}
---
apiVersion: example.com/v1
kind: Server
metadata: {name: puppet}
spec: {port: 8140, ca: root-ca}
