"""The `argosy simulate` command."""
