"""Manages and inspects the etcd members of a running cluster."""
