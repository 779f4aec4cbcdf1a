"""Keeps the cluster's traffic flowing beside a host's own firewall, and reports what that firewall blocks."""
