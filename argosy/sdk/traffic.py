"""How many writes a client has under way, so that what can wait gives way to what cannot.

When a thousand pods start, their events and passing statuses are most of the writes, and nobody waits for them: sent
at once, they only stand in line before the bindings and the statuses that say Ready. `Client.call` counts; the event
recorder and the node agent's reporter give way.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import Final

RUSH_WRITES: Final = 8
"""So many under way at once are a rush."""
CALM_S: Final = 0.25
"""A rush is over when there were fewer for so long: it comes in waves."""
SPARE_WRITES: Final = 64
"""Of those that can wait, at once."""


class Traffic:
    def __init__(self) -> None:
        self._writes = 0
        """Under way, but for those that can wait."""
        self.is_rush = False
        self._had_wave = False
        """Since the last look."""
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
        """Wait until the rush is over, if there is one, or the caller sets `go`; `most_s` at most."""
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
        """Around one write that can wait: it is not counted, and only some run at once."""
        async with self._spare_places:
            self._writes -= 1
            try:
                yield
            finally:
                self._writes += 1
