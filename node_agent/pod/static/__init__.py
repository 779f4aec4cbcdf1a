"""Static pods, which a node runs from manifest files or a URL, and their mirror pods in the API."""
