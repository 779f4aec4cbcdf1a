# Delays everything that the pod `victim` sends. Needs `argosy addons add chaos-mesh`.
apiVersion: chaos-mesh.org/v1alpha1
kind: NetworkChaos
metadata:
  name: slow
spec:
  action: delay
  mode: all
  selector:
    labelSelectors:
      run: victim
  delay:
    latency: 200ms
  duration: 10m
