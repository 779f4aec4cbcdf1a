"""Runs every variant with every seed in worker processes, and checks the assertions."""
