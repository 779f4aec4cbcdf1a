"""Models traffic, metrics and timed events on a simulated cluster, and measures the outcome. See `run.py`."""
