"""Kubernetes' rules: objects, kinds, versions, scheduling, network policies and CEL."""
