"""Checks of a host, one subject per file. `argosy doctor` prints them, and `preflight` runs them before a start."""
