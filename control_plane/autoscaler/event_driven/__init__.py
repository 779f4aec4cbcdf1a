"""The event-driven scaler: replicas and Jobs by queues, queries and schedules, from and to zero (as KEDA does)."""
