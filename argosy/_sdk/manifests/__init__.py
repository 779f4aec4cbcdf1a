"""Applies and deletes the objects of manifest files, for the SDK, `argosy up --manifests` and simulated clusters."""
