"""Serves the Kubernetes REST API over HTTPS: builds pipeline requests and encodes their results as responses."""
