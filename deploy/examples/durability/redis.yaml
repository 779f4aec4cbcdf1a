# Two Redis servers that differ in one setting: `unsafe` never syncs its append-only file, and `safe` syncs each write.
# Both first repair that file, because Redis does not start if a power cut has left zeros at its end.
# Build the image with: argosy image from-packages redis:7 redis-server --load
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: unsafe}
spec:
  selector:
    matchLabels: {app: unsafe}
  template:
    metadata:
      labels: {app: unsafe}
    spec:
      containers:
        - name: redis
          image: redis:7
          command:
            - sh
            - -c
            - |
              echo y | redis-check-aof --fix /data/appendonlydir/appendonly.aof.manifest
              exec redis-server --dir /data --protected-mode no --appendonly yes --appendfsync no
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 64Mi}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: safe}
spec:
  selector:
    matchLabels: {app: safe}
  template:
    metadata:
      labels: {app: safe}
    spec:
      containers:
        - name: redis
          image: redis:7
          command:
            - sh
            - -c
            - |
              echo y | redis-check-aof --fix /data/appendonlydir/appendonly.aof.manifest
              exec redis-server --dir /data --protected-mode no --appendonly yes --appendfsync always
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 64Mi}
