"""The autoscalers: horizontal (HPA), vertical (VPA), event-driven (KEDA) and node (Cluster Autoscaler)."""
