"""Tells when names in folders come or go, by inotify(7): a node that has no plug-ins does nothing about them."""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import os

from argosy import logs
from argosy.base.syscalls import libc

log = logs.get("node_agent.plugins.folder_watch")

POLL_S = 1.0
"""Where the kernel has no inotify instance left: a user has 128 by default, for all nodes of a machine."""
NAMES = 0x40 | 0x80 | 0x100 | 0x200 | 0x400 | 0x800
"""IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE, IN_DELETE, IN_DELETE_SELF and IN_MOVE_SELF."""


class FolderWatch:
    """Says only that something changed: who waits looks for itself, so no event can be lost."""

    def __init__(self, events: int = NAMES) -> None:
        """Within a running event loop."""
        self._events = events
        self._changed = asyncio.Event()
        self._descriptor: int = libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        self._polls = self._descriptor < 0
        if self._polls:
            log.warning("folders are polled: no inotify instance", error=os.strerror(ctypes.get_errno()))
        else:
            asyncio.get_running_loop().add_reader(self._descriptor, self._read)

    def add(self, folder: str) -> None:
        """Before looking into it; idempotent."""
        if self._descriptor < 0 or libc.inotify_add_watch(self._descriptor, os.fsencode(folder), self._events) < 0:
            self._polls = True

    async def wait(self) -> None:
        """Until something may have changed since the last call returned."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(POLL_S if self._polls else None):
                await self._changed.wait()
        self._changed.clear()
        self._polls = self._descriptor < 0

    def close(self) -> None:
        if self._descriptor >= 0:
            asyncio.get_running_loop().remove_reader(self._descriptor)
            os.close(self._descriptor)
            self._descriptor = -1

    def _read(self) -> None:
        with contextlib.suppress(BlockingIOError):
            os.read(self._descriptor, 1 << 16)
        self._changed.set()
