"""The faults of `argosy chaos test`: their plan, the pods that they hit, and their injection."""
