# A PVC of the default StorageClass, and a pod that appends a line to a file on it at each start.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: notes
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 10Mi
---
apiVersion: v1
kind: Pod
metadata:
  name: writer
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: writer
      image: busybox:1.35
      command: [sh, -c, "echo started >> /notes/log; cat /notes/log; sleep 86400"]
      volumeMounts:
        - name: notes
          mountPath: /notes
  volumes:
    - name: notes
      persistentVolumeClaim:
        claimName: notes
---
# An ephemeral volume, which is created and deleted with its pod.
apiVersion: v1
kind: Pod
metadata:
  name: scratch
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: scratch
      image: busybox:1.35
      command: [sh, -c, "touch /scratch/file; sleep 86400"]
      volumeMounts:
        - name: scratch
          mountPath: /scratch
  volumes:
    - name: scratch
      ephemeral:
        volumeClaimTemplate:
          spec:
            accessModes: [ReadWriteOnce]
            resources:
              requests:
                storage: 10Mi
