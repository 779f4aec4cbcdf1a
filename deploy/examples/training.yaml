# A pod that requests a whole GPU from the driver in sdk/gpu_driver.py, without a ResourceClaim.
apiVersion: v1
kind: Pod
metadata:
  name: training
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: model
      image: busybox:1.35
      command: [sh, -c, "ls /dev/gpu && exec sleep 86400"]
      resources:
        limits:
          example.com/gpu: 1
