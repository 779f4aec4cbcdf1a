"""One run of a scenario, in a process of its own: its control plane, its operator and its fault."""
