"""Builds kubeconfig files for tests."""

import base64
import json
from pathlib import Path


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def kubeconfig(cluster: dict | None = None, user: dict | None = None, **context: str) -> dict:
    return {
        "clusters": [{"name": "c", "cluster": {"server": "https://api.test:6443", **(cluster or {})}}],
        "users": [{"name": "u", "user": user or {}}],
        "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u", **context}}],
        "current-context": "x",
    }


def write(directory: Path, content: object) -> str:
    directory.mkdir(exist_ok=True)
    (directory / "kubeconfig").write_text(json.dumps(content))
    return str(directory / "kubeconfig")
