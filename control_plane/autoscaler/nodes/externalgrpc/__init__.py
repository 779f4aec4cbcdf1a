"""The cluster autoscaler's `externalgrpc` provider, both ways: `client` drives one, `service` is one."""
