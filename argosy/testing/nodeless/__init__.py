"""Fails a test at once if it waits for a pod on the cluster without nodes that pytest gets without privileges."""
