"""Serves custom and external metrics from Prometheus, configured with prometheus-adapter's rules."""
