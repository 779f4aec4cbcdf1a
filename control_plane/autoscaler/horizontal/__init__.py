"""The horizontal pod autoscaler (HPA). Upstream: pkg/controller/podautoscaler."""
