"""Counts what faults on nodes have hit, and reports the faults of any kind that hit nothing."""
