"""Checks that root may create the namespaces that a node is made of, which an unprivileged container forbids."""

from __future__ import annotations

import os
from collections.abc import Iterator

from argosy.deploy.linux import netns, programs
from argosy.deploy.machine.checks.result import Plan, Result, Status


def check(_plan: Plan) -> Iterator[Result]:
    """Create the namespaces for a process that exits at once."""
    unshare = programs.find("unshare")
    if os.geteuid() != 0:
        yield Result(Status.NOT_CHECKED, "only root can try to create a node's namespaces", "run it with sudo")
    elif unshare is None:
        yield Result(Status.NOT_CHECKED, "unshare, from util-linux, is not installed")
    else:
        try:
            netns.tool([unshare, "--net", "--mount", "--uts", "--ipc", "--cgroup", "--pid", "--fork", "true"])
        except netns.CommandError as error:
            fix = "in a container, start it with --privileged; otherwise raise the sysctls user.max_*_namespaces"
            yield Result(Status.PROBLEM, f"namespaces cannot be created ({error})", fix)
        else:
            yield Result(Status.OK, "root can create a node's namespaces")
