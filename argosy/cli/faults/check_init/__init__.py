"""Writes a first `argosy-check.yaml` for `argosy check --init`."""
