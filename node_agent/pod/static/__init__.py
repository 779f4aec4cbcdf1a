"""Static pods: those that a node runs of its own accord, by files or a URL, and their mirrors in the API."""
