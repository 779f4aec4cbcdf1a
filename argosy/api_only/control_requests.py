"""Handles control requests such as `argosy status` and `stop`, which a supervisor handles in other clusters."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import asdict
from typing import Any

from argosy.deploy.lifecycle import control_socket
from argosy.deploy.lifecycle.api_only import PROCESS
from argosy.deploy.lifecycle.backup.store_snapshot import SAVE_STORE
from argosy.deploy.spec.layout import Layout


async def serve(
    layout: Layout, stop: Callable[[], None], save_store: Callable[[str], Awaitable[None]]
) -> asyncio.Server:
    """Serve the control socket, or raise OSError. `save_store` writes an etcd snapshot to an existing file."""

    stopping = asyncio.Event()

    async def ping(_request: Mapping[str, Any]) -> control_socket.Answer:
        return {"pid": os.getpid(), "stopping": stopping.is_set()}

    async def end(_request: Mapping[str, Any]) -> control_socket.Answer:
        stopping.set()
        stop()
        return {"pid": os.getpid()}

    async def failing(_request: Mapping[str, Any]) -> control_socket.Answer:
        return {}

    async def status(_request: Mapping[str, Any]) -> control_socket.Answer:
        from argosy.deploy.supervisor import status

        pid = os.getpid()
        cpu_s, up_s = status.times(pid)
        line = status.ProcessReport(PROCESS, pid, "running", True, 0, "", status.pss_bytes(pid), cpu_s, up_s)
        return {"name": layout.name, "processes": [asdict(line)], "nodes": []}

    async def save(request: Mapping[str, Any]) -> control_socket.Answer:
        await save_store(str(request["path"]))
        return {}

    handlers: dict[str, control_socket.Handler] = {"ping": ping, "stop": end, "failing": failing, "status": status}
    return await control_socket.serve(layout, {**handlers, SAVE_STORE: save})
