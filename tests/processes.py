"""Reads a process's state from /proc."""

from __future__ import annotations

from pathlib import Path


def state(pid: int) -> str:
    """Return a process's state letter, such as `S` (sleeping) or `T` (stopped), or "" if it is gone."""
    try:
        return Path(f"/proc/{pid}/stat").read_text(encoding="utf-8", errors="replace").rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return ""
