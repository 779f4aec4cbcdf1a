# Pods that get no node, and claims that get no volume.
apiVersion: v1
kind: Namespace
metadata:
  name: broken-placement
---
# For the pods below: the default one comes a moment after its namespace.
apiVersion: v1
kind: ServiceAccount
metadata: {name: app, namespace: broken-placement}
---
# No node has so much memory.
apiVersion: apps/v1
kind: Deployment
metadata: {name: too-large, namespace: broken-placement}
spec:
  replicas: 3
  selector: {matchLabels: {app: too-large}}
  template:
    metadata: {labels: {app: too-large}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: app
          image: busybox:1.35
          command: [sleep, "86400"]
          resources: {requests: {memory: 4Ti}}
---
# No node has this label.
apiVersion: v1
kind: Pod
metadata: {name: no-such-node, namespace: broken-placement}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  nodeSelector: {broken.test/disk: ssd}
  containers:
    - name: app
      image: busybox:1.35
      command: [sleep, "86400"]
---
# Nobody removes the gate.
apiVersion: v1
kind: Pod
metadata: {name: gated, namespace: broken-placement}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  schedulingGates: [{name: broken.test/approval}]
  containers:
    - name: app
      image: busybox:1.35
      command: [sleep, "86400"]
---
# There is no such scheduler.
apiVersion: v1
kind: Pod
metadata: {name: other-scheduler, namespace: broken-placement}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  schedulerName: volcano
  containers:
    - name: app
      image: busybox:1.35
      command: [sleep, "86400"]
---
# No node has this label.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: nowhere, namespace: broken-placement}
spec:
  selector: {matchLabels: {app: nowhere}}
  template:
    metadata: {labels: {app: nowhere}}
    spec:
      terminationGracePeriodSeconds: 0
      nodeSelector: {broken.test/gpu: "true"}
      containers:
        - name: app
          image: busybox:1.35
          command: [sleep, "86400"]
---
# There is no such claim.
apiVersion: v1
kind: Pod
metadata: {name: no-claim, namespace: broken-placement}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  volumes: [{name: data, persistentVolumeClaim: {claimName: uploads}}]
  containers:
    - name: app
      image: busybox:1.35
      command: [sleep, "86400"]
---
# Without a class it needs a volume that somebody has made.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: no-volume, namespace: broken-placement}
spec:
  storageClassName: ""
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 9Ti}}
---
# The class is misspelt.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: no-class, namespace: broken-placement}
spec:
  replicas: 1
  selector: {matchLabels: {app: no-class}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: localpath, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  template:
    metadata: {labels: {app: no-class}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: app
          image: busybox:1.35
          command: [sleep, "86400"]
