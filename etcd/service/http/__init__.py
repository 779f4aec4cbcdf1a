"""The HTTP endpoints that share the client port with gRPC: the JSON gateway, health checks and metrics."""
