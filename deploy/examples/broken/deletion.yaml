# A namespace that hangs once it is deleted: `kubectl delete namespace broken-deletion --wait=false`.
apiVersion: v1
kind: Namespace
metadata:
  name: broken-deletion
---
# No controller removes this finalizer.
apiVersion: v1
kind: ConfigMap
metadata: {name: held, namespace: broken-deletion, finalizers: [broken.test/backup]}
data: {}
