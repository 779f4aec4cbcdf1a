"""Fault injection: breaks parts of a cluster on purpose and heals them again.

`inject` is the entry point for `argosy chaos` and for `cluster.chaos` in tests. Each fault is recorded in the
cluster's run directory (`journal`) before it is applied, so any later process can heal it: the command itself, the
background `healer`, `argosy chaos heal` or `argosy down`. Each kind of fault is one file in `kinds/`. Shared state
(link rules, a process's clock) is computed from all active faults, so healing one leaves the others in place.
"""
