"""The error that every part of `argosy backup` and `argosy restore` raises."""

from __future__ import annotations

from argosy._base.errors import UserError


class BackupError(UserError):
    """A backup cannot be made or restored; the message says why."""
