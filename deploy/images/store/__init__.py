"""Shares unpacked images among nodes, clusters and templates, as symbolic links into a read-only store."""
