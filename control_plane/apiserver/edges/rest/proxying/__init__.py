"""Proxies requests to other servers: pods, Services, nodes and aggregated API servers."""
