"""Builds kubeconfig content for tests."""

from __future__ import annotations


def build_kubeconfig(name: str) -> dict[str, object]:
    """Build a kubeconfig with one context, cluster and user, all called `name`."""
    return {
        "clusters": [{"name": name, "cluster": {"server": f"https://{name}"}}],
        "users": [{"name": name, "user": {"token": name}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "current-context": name,
    }
