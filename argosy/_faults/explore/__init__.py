"""Finds an operator's bugs by repeating a scenario with one fault at a time (`argosy explore`).

`core` is pure: it plans faults from a trace, compares states and groups findings. `run` performs one run on a control
plane of its own. The other modules read the input, schedule the runs and write the report. The approach follows Sieve
(sieve-project/sieve), but observes and perturbs the operator in the API server instead of instrumenting it.
"""
