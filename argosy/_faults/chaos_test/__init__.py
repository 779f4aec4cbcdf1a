"""`argosy chaos test`: runs clients against an application under faults, and checks the history that they saw.

`run` is the entry point. Each `attempt` runs the clients of `traffic`, the faults of `injection` and the reads of
`judging`. `history`, `checker`, `anomalies`, `linearizability`, `availability`, `result` and `shrink` are pure.
"""
