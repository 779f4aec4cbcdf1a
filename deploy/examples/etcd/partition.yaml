# Cuts etcd-0 off from the other members. Clients can still reach it.
apiVersion: chaos-mesh.org/v1alpha1
kind: NetworkChaos
metadata: {name: partition}
spec:
  action: partition
  mode: all
  selector:
    labelSelectors: {statefulset.kubernetes.io/pod-name: etcd-0}
  direction: both
  target:
    mode: all
    selector:
      expressionSelectors:
        - {key: statefulset.kubernetes.io/pod-name, operator: In, values: [etcd-1, etcd-2]}
  duration: 10m
