# Fails the writes to etcd-2's log with EIO.
apiVersion: chaos-mesh.org/v1alpha1
kind: IOChaos
metadata: {name: disk-errors}
spec:
  action: fault
  mode: all
  selector:
    labelSelectors: {statefulset.kubernetes.io/pod-name: etcd-2}
  volumePath: /var/lib/etcd
  path: /var/lib/etcd/**/*.wal
  methods: [WRITE, FSYNC]
  errno: 5
  duration: 10m
