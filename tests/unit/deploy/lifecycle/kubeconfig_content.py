"""What tests put into kubeconfigs."""

from __future__ import annotations


def build_kubeconfig(name: str) -> dict[str, object]:
    """A context with its cluster and user, all of one name."""
    return {
        "clusters": [{"name": name, "cluster": {"server": f"https://{name}"}}],
        "users": [{"name": name, "user": {"token": name}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "current-context": name,
    }
