"""Counts a client's writes in flight, so that low-priority writes can wait during a burst.

When a thousand pods start, most writes are Events and intermediate statuses. Sent at once, they would delay the
bindings and the Ready statuses. `Client.call` counts writes, and the event recorder and the kubelet's status reporter
wait.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import Final

RUSH_WRITES: Final = 8
"""The number of concurrent writes that counts as a burst."""
CALM_S: Final = 0.25
"""How long the number of concurrent writes must stay below the threshold before a burst ends. Writes come in waves.
"""
SPARE_WRITES: Final = 64
"""The maximum number of concurrent low-priority writes."""


class Traffic:
    def __init__(self) -> None:
        self._writes = 0
        """The number of writes in flight, excluding low-priority ones."""
        self.is_rush = False
        self._had_wave = False
        """Whether the threshold was reached since the last check."""
        self._waiting: dict[asyncio.Event, None] = {}
        self._spare_places = asyncio.Semaphore(SPARE_WRITES)

    def began(self) -> None:
        self._writes += 1
        if self._writes >= RUSH_WRITES:
            self._had_wave = True
            if not self.is_rush:
                self._look()

    def ended(self) -> None:
        self._writes -= 1

    def _look(self) -> None:
        self.is_rush, self._had_wave = self._had_wave, self._writes >= RUSH_WRITES
        if self.is_rush:
            asyncio.get_running_loop().call_later(CALM_S, self._look)
            return
        for go in self._waiting:
            go.set()

    async def give_way(self, most_s: float, go: asyncio.Event) -> None:
        """Wait until the current burst ends, the caller sets `go`, or `most_s` seconds pass."""
        if not self.is_rush or most_s <= 0:
            return
        go.clear()
        self._waiting[go] = None
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(most_s):
                    await go.wait()
        finally:
            del self._waiting[go]

    @contextlib.asynccontextmanager
    async def spare(self) -> AsyncIterator[None]:
        """Mark the one write in this block as low priority: it is not counted, and its concurrency is limited."""
        async with self._spare_places:
            self._writes -= 1
            try:
                yield
            finally:
                self._writes += 1
