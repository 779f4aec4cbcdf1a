"""`argosy chaos test`: runs clients against an application under faults, and checks the history that they saw.

`run` is the entry point. `history`, `checker`, `linearizability`, `availability`, `result` and `shrink` are pure.
"""
