# Pods that have a node, and do not run or do not become ready.
apiVersion: v1
kind: Namespace
metadata:
  name: broken-pods
---
# For the pods below: the default one comes a moment after its namespace.
apiVersion: v1
kind: ServiceAccount
metadata: {name: app, namespace: broken-pods}
---
# The node has busybox:1.35.
apiVersion: v1
kind: Pod
metadata: {name: wrong-tag, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  containers:
    - name: app
      image: busybox:1.53
      command: [sleep, "86400"]
      imagePullPolicy: Never
---
# Nothing listens there.
apiVersion: v1
kind: Pod
metadata: {name: no-registry, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  containers:
    - name: app
      image: localhost:1/shop:1
      command: [sleep, "86400"]
---
# Names of images are in lower case.
apiVersion: v1
kind: Pod
metadata: {name: bad-image-name, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  containers:
    - name: app
      image: Shop/API:1
      command: [sleep, "86400"]
---
# The shell ends with 127. The log tries to clear the screen.
apiVersion: v1
kind: Pod
metadata: {name: not-found, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  containers:
    - name: app
      image: busybox:1.35
      command: [sh, -c, 'printf "\033[2Jstarting\n"; serve']
---
# The runtime cannot start it.
apiVersion: v1
kind: Pod
metadata: {name: no-executable, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  containers:
    - name: app
      image: busybox:1.35
      command: [/bin/serve]
---
# It succeeds, and so is restarted.
apiVersion: v1
kind: Pod
metadata: {name: ends-at-once, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  containers:
    - name: app
      image: busybox:1.35
      command: [echo, done]
---
# The buffer is larger than the limit.
apiVersion: v1
kind: Pod
metadata: {name: out-of-memory, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  containers:
    - name: app
      image: busybox:1.35
      command: [dd, if=/dev/zero, of=/dev/null, bs=64M]
      resources: {limits: {memory: 16Mi}}
---
# Its init container fails.
apiVersion: v1
kind: Pod
metadata: {name: init-fails, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  initContainers:
    - {name: migrate, image: "busybox:1.35", command: [sh, -c, 'echo "table orders is locked"; exit 3']}
  containers:
    - name: app
      image: busybox:1.35
      command: [sleep, "86400"]
---
# The probe asks for a page that is not there.
apiVersion: v1
kind: Pod
metadata: {name: not-ready, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  containers:
    - name: app
      image: busybox:1.35
      command: [httpd, -f, -p, "8080", -h, /etc]
      readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 2}
---
# The probe asks at a port where nothing listens.
apiVersion: v1
kind: Pod
metadata: {name: not-alive, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  containers:
    - name: app
      image: busybox:1.35
      command: [sleep, "86400"]
      livenessProbe: {tcpSocket: {port: 9090}, periodSeconds: 1, failureThreshold: 1, terminationGracePeriodSeconds: 1}
---
# There is no such ConfigMap.
apiVersion: v1
kind: Pod
metadata: {name: no-configmap, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  containers:
    - name: app
      image: busybox:1.35
      command: [sleep, "86400"]
      envFrom: [{configMapRef: {name: settings}}]
---
# There is no such Secret.
apiVersion: v1
kind: Pod
metadata: {name: no-secret, namespace: broken-pods}
spec:
  serviceAccountName: app
  terminationGracePeriodSeconds: 0
  volumes: [{name: keys, secret: {secretName: keys}}]
  containers:
    - name: app
      image: busybox:1.35
      command: [sleep, "86400"]
      volumeMounts: [{name: keys, mountPath: /keys}]
---
# It fails, and has no second try.
apiVersion: batch/v1
kind: Job
metadata: {name: report, namespace: broken-pods}
spec:
  backoffLimit: 0
  template:
    spec:
      terminationGracePeriodSeconds: 0
      restartPolicy: Never
      containers:
        - name: app
          image: busybox:1.35
          command: [sh, -c, 'echo "no such file: sales.csv"; exit 2']
---
# It is suspended.
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly, namespace: broken-pods}
spec:
  schedule: 0 3 * * *
  suspend: true
  jobTemplate:
    spec:
      template:
        spec:
          terminationGracePeriodSeconds: 0
          restartPolicy: Never
          containers:
            - name: app
              image: busybox:1.35
              command: [echo, done]
