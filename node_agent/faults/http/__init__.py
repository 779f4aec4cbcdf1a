"""Delays, aborts and rewrites the HTTP traffic of a pod, with a transparent proxy in its network namespace."""
