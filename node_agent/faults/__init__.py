"""Applies PodFaults to the pods of one node."""
