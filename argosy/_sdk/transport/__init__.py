"""Carries the client's requests to any cluster: over gRPC to Argosy, and over REST to every other server."""
