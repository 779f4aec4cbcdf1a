"""Checks the inotify limits, which all nodes and pods of a host share."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Final

from argosy.deploy.machine.checks.result import Plan, Result, Status

SETTINGS: Final = "/proc/sys/fs/inotify"
LEAST: Final = {"max_user_instances": 512, "max_user_watches": 65_536}
"""The lowest recommended inotify limits. When they run out, programs in pods fail with "too many open files"."""


def check(_plan: Plan) -> Iterator[Result]:
    """Report limits that several nodes or many pods would exhaust."""
    for name, least in LEAST.items():
        try:
            value = int(Path(SETTINGS, name).read_text("ascii"))
        except (OSError, ValueError):
            yield Result(Status.NOT_CHECKED, f"{SETTINGS}/{name} is not readable")
            continue
        message = f"fs.inotify.{name} is {value}"
        if value >= least:
            yield Result(Status.OK, message)
        else:
            fix = f"run `sudo sysctl fs.inotify.{name}={least}`, and add it to a file in /etc/sysctl.d"
            yield Result(Status.WARNING, f"{message}, which many pods can exhaust", fix)
