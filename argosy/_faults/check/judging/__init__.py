"""Decides from what a check has observed. All of it is pure, so that it serves a saved run too."""
