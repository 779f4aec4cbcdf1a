"""Event-driven autoscaling, like KEDA: scale workloads and Jobs, down to zero, on queues, queries and schedules."""
