"""Lets another machine join a cluster: tokens, discovery of the CA, and the node's certificate."""
