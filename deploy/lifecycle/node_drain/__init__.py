"""Empties a node before it is removed or rebooted, and finds what that would destroy."""
