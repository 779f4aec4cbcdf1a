"""Copies files to and from containers, as `kubectl cp` does."""
