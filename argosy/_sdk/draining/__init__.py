"""Empties nodes, for `Nodes.drain` and for the commands that remove or upgrade them."""
