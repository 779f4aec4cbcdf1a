"""What releases have stored: a cluster's state folder in each stored format, and what writes one."""

from __future__ import annotations

from pathlib import Path

FORMATS = tuple(sorted(Path(__file__).parent.glob("format-*.tar.xz")))
USERS = tuple(sorted(Path(__file__).parent.glob("users-*.tar.xz")))
"""Of a store member that has users."""
MEMBERS = tuple(sorted(Path(__file__).parent.glob("members-*.tar.xz")))
"""Of a store whose members have changed."""
RECORDINGS = tuple(sorted(Path(__file__).parent.glob("recording-*.tar.xz")))
"""A cluster's folder `recording`, and what `argosy record save` made of it: a pod `web` says hello and is deleted."""
PLANES = tuple(sorted(Path(__file__).parent.glob("planes-*.tar.xz")))
"""Of a cluster with several control planes."""
BACKUPS = tuple(sorted(Path(__file__).parent.glob("backup-*.tar.xz")))
"""Compressed files of `argosy backup`, one for each of its formats."""
