"""Runs a cluster with nodes for a user who is not root, in a user namespace."""
