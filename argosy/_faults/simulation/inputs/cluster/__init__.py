"""Reads a real cluster, and translates its Nodes, NodePools and Rollouts into what can be simulated."""
