"""Runs users' manifests on the real control plane in virtual time (`argosy simulate`).

`inputs` reads files into a `Scenario`, `model` runs it on the `SimulatedCluster` of `core` and returns a `Result`,
and `report` presents results in the terminal, as JSON and as HTML.
"""
