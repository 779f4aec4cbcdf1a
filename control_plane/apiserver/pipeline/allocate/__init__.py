"""Allocate the cluster IPs and node ports of Services, in the same transaction that writes the Service."""
