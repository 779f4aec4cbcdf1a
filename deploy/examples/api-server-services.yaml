# Exposes the Deployment in api-server.yaml inside the cluster (ClusterIP) and on every node (NodePort).
apiVersion: v1
kind: Service
metadata:
  name: api-server
  namespace: production
spec:
  selector:
    app: api-server
  ports:
    - name: http
      port: 80
      targetPort: 8080
---
apiVersion: v1
kind: Service
metadata:
  name: api-server-public
  namespace: production
spec:
  type: NodePort
  selector:
    app: api-server
  ports:
    - name: http
      port: 80
      targetPort: 8080
      nodePort: 30080
