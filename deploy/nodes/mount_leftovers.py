"""Removes the mount points that a node created on the host (`boot.MountPoints`).

`argosy.deploy.lifecycle.cleanup` calls it once the node has stopped.
"""

from __future__ import annotations

import contextlib
import json
import os

from argosy.deploy.nodes.boot import MountPoints
from argosy.deploy.spec import cluster
from argosy.deploy.spec.layout import Layout


def remove(layout: Layout) -> None:
    """Remove the empty mount points that the cluster's nodes created. If another cluster has a node on this host, add
    them to its record instead, because removing them would break its mounts.
    """
    made = [path for note in _notes(layout) for path in _read(note)]
    others = [note for name in cluster.clusters() if name != layout.name for note in _notes(Layout(name))]
    if others:
        with open(others[0], "w", encoding="utf-8") as file:
            json.dump(list(dict.fromkeys([*made, *_read(others[0])])), file)
        return
    for path in reversed(made):
        with contextlib.suppress(OSError):
            os.rmdir(path)


def _read(note: str) -> list[str]:
    with contextlib.suppress(OSError, ValueError), open(note, encoding="utf-8") as file:
        found: list[str] = json.load(file)
        return found
    return []


def _notes(layout: Layout) -> list[str]:
    folder = os.path.dirname(layout.node("any"))
    with contextlib.suppress(OSError):
        found = [f"{folder}/{name}/{MountPoints.NOTE}" for name in sorted(os.listdir(folder))]
        return [path for path in found if os.path.exists(path)]
    return []
