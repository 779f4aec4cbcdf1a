"""The vertical pod autoscaler (VPA). Upstream: kubernetes/autoscaler, vertical-pod-autoscaler."""
