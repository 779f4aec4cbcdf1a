"""Gives each failure of `argosy check` its causes and fixes, from observations alone. This is pure."""
