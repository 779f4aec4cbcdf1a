"""Checks the file system that holds clusters' state."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Final

from argosy.deploy.machine.checks.result import Plan, Result, Status

STATE: Final = "/var/lib/argosy"
"""Clusters with nodes are root's, whoever runs the check."""
LEAST_FREE_BYTES: Final = 256 << 20
"""A cluster of three nodes writes 50 MiB at first; with less than this its nodes are under disk pressure soon."""
OVERLAY: Final = Result(
    Status.PROBLEM,
    f"{STATE} is on overlayfs, as in a container, so pods cannot mount their own overlays",
    f"mount a volume there, or `mount -t tmpfs tmpfs {STATE}`",
)


def check(plan: Plan) -> Iterator[Result]:
    """Report a lack of space, and a file system that cannot hold pods' overlays."""
    yield space(STATE)
    # A start knows whether its nodes have disks of their own: see `preflight.check_file_system`.
    if not plan.is_start and file_system(STATE) == "overlay":
        yield OVERLAY


def space(folder: str) -> Result:
    """Report whether a cluster fits into the file system that `folder` is on, or would be."""
    while not os.path.isdir(folder):
        folder = os.path.dirname(folder)
    found = os.statvfs(folder)
    free_bytes = found.f_bavail * found.f_frsize
    message = f"{folder} has {free_bytes >> 20} MiB free"
    if free_bytes >= LEAST_FREE_BYTES:
        return Result(Status.OK, message)
    return Result(
        Status.PROBLEM, f"{message}, and a cluster needs {LEAST_FREE_BYTES >> 20} MiB", "free some space there"
    )


def file_system(folder: str, mounts: str = "/proc/self/mountinfo") -> str:
    """Return the type of the file system that `folder` is on, or would be."""
    kind, deepest = "", 0
    with open(mounts, encoding="utf-8") as file:
        for line in file:
            left, _, right = line.partition(" - ")
            point = left.split()[4].rstrip("/")
            if f"{folder}/".startswith(f"{point}/") and len(point) >= deepest:
                kind, deepest = right.split()[0], len(point)
    return kind
