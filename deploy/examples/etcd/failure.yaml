# Keeps etcd-1 from running.
apiVersion: chaos-mesh.org/v1alpha1
kind: PodChaos
metadata: {name: failure}
spec:
  action: pod-failure
  mode: all
  selector:
    labelSelectors: {statefulset.kubernetes.io/pod-name: etcd-1}
  duration: 10m
