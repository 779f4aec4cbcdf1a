"""Fits the model to the first half of a workload's real history, and tests it against the second half."""
