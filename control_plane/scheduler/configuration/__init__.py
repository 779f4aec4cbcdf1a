"""KubeSchedulerConfiguration (kubescheduler.config.k8s.io/v1): the file that `--config` names."""
