"""Renders and reads the manifests that users give to `argosy check`, `explore` and `simulate`."""
