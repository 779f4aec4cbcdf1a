"""KEDA's ScaledJobs: a Job for each portion of work."""
