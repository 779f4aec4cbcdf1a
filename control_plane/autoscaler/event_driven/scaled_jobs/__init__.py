"""KEDA's ScaledJobs, which create a Job for each batch of pending work."""
