"""Explains and shows what happened in a cluster: `argosy why`, recordings and the dashboard."""
