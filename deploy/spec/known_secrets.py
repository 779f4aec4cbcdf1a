"""Tells this process's redactor the values that a cluster's Secrets have had, also if the cluster is stopped."""

from __future__ import annotations

import contextlib

from argosy._diagnosis.recording import secret_history
from argosy.deploy.spec.layout import Layout


def load_secret_values(layout: Layout) -> None:
    """Add the values that are new since the last call. Raises OSError if they cannot be read.

    Call this after reading what is to be redacted, which may quote a Secret that was created meanwhile.
    """
    secret_history.load(layout.secret_history_dir, layout.secret_history_key_file)
    for directory in layout.find_paths(Layout.node_secret_history_dir):
        secret_history.load(directory, f"{directory}.key")


def try_load_secret_values(cluster: str) -> None:
    """Do the same for the report of a failure, which may be that there is no such cluster, or that it is root's."""
    with contextlib.suppress(OSError, ValueError):
        load_secret_values(Layout(cluster))
