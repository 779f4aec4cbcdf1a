"""Pod status: computing it, diffing it and writing it to the API server."""
