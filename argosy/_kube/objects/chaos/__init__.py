"""Helpers for the objects of chaos.argosy.dev."""
