"""Gives the operator's process the identity, variables and files that it would have in its pod."""
