# Configuration as environment variables and as files. The files are updated when it changes.
apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
data:
  colour: red
---
apiVersion: v1
kind: Secret
metadata:
  name: login
stringData:
  password: first
---
apiVersion: v1
kind: Pod
metadata:
  name: reader
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: reader
      image: busybox:1.35
      command: [sleep, "86400"]
      env:
        - name: COLOUR
          valueFrom:
            configMapKeyRef: {name: settings, key: colour}
      volumeMounts:
        - {name: all, mountPath: /etc/app}
  volumes:
    - name: all
      projected:
        sources:
          - configMap: {name: settings}
          - secret:
              name: login
              items: [{key: password, path: secret/password, mode: 0400}]
          - configMap: {name: not-yet, optional: true}
