# A static pod: this file goes into /etc/kubernetes/manifests of a node, not to kubectl.
apiVersion: v1
kind: Pod
metadata:
  name: clock
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: clock
      image: busybox:1.35
      command: [sh, -c, "echo started on $(hostname); while sleep 60; do date; done"]
