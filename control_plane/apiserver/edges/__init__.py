"""The API server's network front ends, which turn HTTP, gRPC and streaming requests into pipeline calls."""
