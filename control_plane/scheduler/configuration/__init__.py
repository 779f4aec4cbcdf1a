"""Reads and validates the KubeSchedulerConfiguration (kubescheduler.config.k8s.io/v1) that `--config` names."""
