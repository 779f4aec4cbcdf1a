"""Turns manifests, load files, the model file and flags into scenarios."""
