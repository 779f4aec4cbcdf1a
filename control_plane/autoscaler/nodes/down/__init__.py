"""Fewer nodes: which are not needed, what keeps one, and taking it away."""
