"""Wrappers for Linux namespaces, cgroups, processes and locks, with no knowledge of clusters."""
