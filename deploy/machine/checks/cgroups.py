"""Checks that cgroups are mounted, writable and have the controllers that nodes use."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from argosy.deploy.linux import cgroups
from argosy.deploy.machine.checks.result import Plan, Result, Status

CONTROLLERS: Final = ("cpu", "cpuset", "memory", "pids")


def check(plan: Plan) -> Iterator[Result]:
    """Report the cgroup version, or what is missing."""
    found = cgroups.usable(cgroups.hierarchies())
    if not found:
        fix = f"run `sudo mount -t cgroup2 none {cgroups.ROOT}`"
        yield Result(Status.PROBLEM, f"no cgroups are mounted on {cgroups.ROOT}", fix)
        return
    if not plan.nodes:
        return
    if cgroups.is_unified(found):
        present = set(Path(found[0].path, "cgroup.controllers").read_text("ascii").split())
    else:
        present = {name for item in found for name in item.options.split(",")}
    if any(os.statvfs(item.path).f_flag & os.ST_RDONLY for item in found):
        yield Result(Status.PROBLEM, f"{cgroups.ROOT} is read-only", "in a container, start it with --privileged")
    elif missing := [name for name in CONTROLLERS if name not in present]:
        yield Result(
            Status.WARNING if plan.is_start else Status.PROBLEM,
            f"the cgroup controllers {', '.join(missing)} are not available, so pods with limits may not start",
            f"boot with {' '.join(f'cgroup_enable={name}' for name in missing)} and without cgroup_disable; "
            "for a container, have its host delegate them",
        )
    else:
        yield Result(Status.OK, f"cgroup v{found[0].version} with {', '.join(CONTROLLERS)}")
