"""How a supervisor changes its own cluster's configuration: as `argosy` commands do, one change at a time."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from argosy.base.errors import UserError
from argosy.deploy.lifecycle import launch
from argosy.deploy.linux import locks
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout

LOCK_TIMEOUT_S: Final = 5.0
LOCK_POLL_S: Final = 0.05


class BusyError(UserError):
    """Not now, but soon: the message says why."""


def current(layout: Layout) -> ClusterConfig:
    """Raises BusyError when the cluster is being removed, ConfigError."""
    found = cluster.load(layout)
    if found is None:
        raise BusyError("the cluster is being removed")
    return found


async def amend(layout: Layout, edit: Callable[[ClusterConfig], ClusterConfig]) -> None:
    """Write down what `edit` makes of the configuration. Raises BusyError, ConfigError, OSError; what `edit` does."""
    loop = asyncio.get_running_loop()
    deadline_s = loop.time() + LOCK_TIMEOUT_S
    while True:
        try:
            with locks.hold(layout.lock_file, wait=False):
                await asyncio.to_thread(launch.prepare, edit(current(layout)), layout)
            return
        except BlockingIOError:
            if loop.time() >= deadline_s:
                raise BusyError("an argosy command is changing the cluster") from None
            await asyncio.sleep(LOCK_POLL_S)
