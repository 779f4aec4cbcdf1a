# A pod that wants a whole GPU of the driver in sdk/gpu_driver.py, and writes no claim for it.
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
