"""The Cluster Autoscaler's `externalgrpc` protocol: `client` calls a provider, and `service` implements one."""
