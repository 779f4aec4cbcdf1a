"""What workloads are scaled by: one trigger a file, each with its parameters and the way to ask it."""
