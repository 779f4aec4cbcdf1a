# One pod with a Service, for docs/getting-started/tour.md: it follows them through the cluster.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: tour
spec:
  selector:
    matchLabels:
      app: tour
  template:
    metadata:
      labels:
        app: tour
    spec:
      nodeSelector:
        kubernetes.io/hostname: node-1  # the tour pauses this node's kubelet
      tolerations:
        - operator: Exists  # also when that pause makes the node NotReady
      terminationGracePeriodSeconds: 1
      containers:
        - name: web
          image: busybox:1.35
          command: ["/bin/sh", "-c", "mkdir /www && hostname >/www/index.html && exec httpd -f -p 8080 -h /www"]
---
apiVersion: v1
kind: Service
metadata:
  name: tour
spec:
  selector:
    app: tour
  ports:
    - port: 80
      targetPort: 8080
