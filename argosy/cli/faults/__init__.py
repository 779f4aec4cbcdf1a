"""The `argosy chaos` command, which injects faults, and the report of active faults."""
