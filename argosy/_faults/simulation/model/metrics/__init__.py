"""Serves the metrics and trigger values that HPAs and KEDA read in a simulation."""
