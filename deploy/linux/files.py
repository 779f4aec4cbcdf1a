"""Writes files that only their owner can read."""

from __future__ import annotations

import os

from argosy._base.files import atomic_file


def write_private(path: str, text: str) -> None:
    """Write a file atomically with mode 0600, creating its directory. Raises OSError."""
    os.makedirs(os.path.dirname(path), mode=0o755, exist_ok=True)
    atomic_file.write(path, text.encode(), 0o600)
