# Three pods that each request half a GPU from the driver in sdk/gpu_driver.py.
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata:
  name: half-a-gpu
spec:
  spec:
    devices:
      requests:
        - name: gpu
          exactly:
            deviceClassName: gpu.example.com
            selectors:
              - cel:
                  expression: device.capacity["gpu.example.com"].memory == quantity("40Gi")
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: inference
spec:
  replicas: 3
  selector:
    matchLabels: {app: inference}
  template:
    metadata:
      labels: {app: inference}
    spec:
      terminationGracePeriodSeconds: 1
      resourceClaims:
        - name: gpu
          resourceClaimTemplateName: half-a-gpu
      containers:
        - name: model
          image: busybox:1.35
          command: [sh, -c, "ls /dev/gpu && exec sleep 86400"]
          resources:
            claims:
              - name: gpu
