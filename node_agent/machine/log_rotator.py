"""Rotation of containers' logs by size, without losing a line: N.log becomes N.log.NUMBER, and the oldest go.

The runtime writes on into the file that was moved aside until it opens the log anew. Should that fail, the file gets
its name back (source: upstream pkg/kubelet/logs/container_log_manager.go).
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Awaitable, Callable

from argosy import logs
from argosy.node_agent.runtime import rotated_logs
from argosy.node_agent.runtime.interface import ContainerStatus, RuntimeFailure

log = logs.get("node_agent.machine.log_rotator")


class LogRotator:
    def __init__(self, max_bytes: int, max_files: int) -> None:
        self._max_bytes = max_bytes
        self._max_files = max(2, max_files)
        self._unsure: set[str] = set()
        """Containers whose logs the runtime may or may not have opened anew."""

    async def keep(self, container: ContainerStatus, reopen: Callable[[str], Awaitable[None]]) -> None:
        path = container.log_path
        if not path:
            return
        try:
            if container.id in self._unsure or _size(path) is None:
                await reopen(container.id)  # an agent may have ended half-way
                self._unsure.discard(container.id)
            if (_size(path) or 0) >= self._max_bytes:
                # The oldest go first: on a full disk that makes room for the new log. One stays for its number.
                await asyncio.to_thread(_drop_oldest, path, max(1, self._max_files - 2))
                await self._rotate(container, reopen)
                await asyncio.to_thread(_drop_oldest, path, self._max_files - 1)
                await asyncio.to_thread(rotated_logs.pack, path)
        except (RuntimeFailure, OSError) as error:
            log.warning("a container's log is not rotated yet", container=container.name, error=error)

    async def _rotate(self, container: ContainerStatus, reopen: Callable[[str], Awaitable[None]]) -> None:
        """Raises RuntimeFailure, OSError."""
        path = container.log_path
        moved = f"{path}.{max(rotated_logs.old_logs(path), default=0) + 1}"
        os.rename(path, moved)
        try:
            await reopen(container.id)
        except RuntimeFailure:
            self._put_back(container, moved)
            raise
        log.info("container log rotated", container=container.name, id=container.id[:12])

    def _put_back(self, container: ContainerStatus, moved: str) -> None:
        """Unless there is a new log already: then the runtime did more than it said. Raises OSError."""
        try:
            os.link(moved, container.log_path)
        except FileExistsError:
            self._unsure.add(container.id)
        else:
            os.unlink(moved)


def _drop_oldest(path: str, kept: int) -> None:
    """Delete all but the newest `kept` rotated logs. Raises OSError."""
    old = rotated_logs.old_logs(path)
    for number in list(old)[: max(0, len(old) - kept)]:
        os.unlink(old[number])


def _size(path: str) -> int | None:
    """In bytes; None where there is no such file. Raises OSError."""
    try:
        return os.path.getsize(path)
    except FileNotFoundError:
        return None
