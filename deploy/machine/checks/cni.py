"""Checks that the CNI plugins of the built-in pod network are installed together."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Final

from argosy.deploy.machine.checks.result import Plan, Result, Status, install
from argosy.deploy.nodes import containerd

PLUGINS: Final = ("bridge", "host-local", "loopback", "portmap", "bandwidth")


def check(plan: Plan) -> Iterator[Result]:
    """Report plugins that are missing from the directory which containerd is given."""
    directory = containerd.cni_bin_folder()
    missing = [name for name in PLUGINS if not os.access(f"{directory}/{name}", os.X_OK)]
    if not os.path.exists(f"{directory}/bridge"):
        yield Result(Status.NOT_CHECKED, "the CNI plugins are not installed")
    elif missing:
        # With `--cni none` a cluster brings its own.
        status = Status.WARNING if plan.is_start else Status.PROBLEM
        message = f"{directory} lacks the CNI plugins {', '.join(missing)}, so pods get no network"
        yield Result(status, message, install("the CNI plugins"))
    else:
        yield Result(Status.OK, f"the CNI plugins are in {directory}")
