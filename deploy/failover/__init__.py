"""The process by which control planes on several machines stand in for each other."""
