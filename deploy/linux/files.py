"""Files that nobody but root may read."""

from __future__ import annotations

import os

from argosy.files import atomic_file


def write_private(path: str, text: str) -> None:
    """Whole or not at all. Raises OSError."""
    os.makedirs(os.path.dirname(path), mode=0o755, exist_ok=True)
    atomic_file.write(path, text.encode(), 0o600)
