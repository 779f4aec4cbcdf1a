"""One client's watch: a filter, and a bounded buffer between the cache and the connection.

The cache pushes and never waits; a client that falls too far behind is cut off and starts again from its last
resourceVersion (upstream does the same).
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from itertools import chain
from typing import Final

from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.cache.events import CachedEvent, Change, EventType
from argosy.objects.types import JsonObject

CAPACITY: Final = 10_000
CAPACITY_BYTES: Final = 32 << 20
"""Of the changes' JSON: large objects take their room sooner."""
SAME_MOMENT_S: Final = 0.01

Match = Callable[[JsonObject], bool]


class Watcher:
    """Buffers one client's events. `match` is None when everything in the bucket is wanted.

    Changes up to the revision `after` are skipped: a client may come from an API server that is ahead of this one.
    """

    def __init__(self, match: Match | None, namespace: str = "", capacity: int = CAPACITY, after: int = 0) -> None:
        self._after = after
        self._match = match
        self._namespace = namespace
        self._capacity = capacity
        self._initial: list[Entry] = []
        self._pending: list[CachedEvent] = []
        self._pending_bytes = 0
        self._wake: asyncio.Future[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._due_s = 0.0
        self.closed = False
        self.bucket: tuple[str, str] = ("", "")
        """(index, value) under which the cache keeps this watcher."""

    def wants(self, entry: Entry) -> bool:
        if self._namespace and entry.obj["metadata"].get("namespace") != self._namespace:
            return False
        return self._match is None or self._match(entry.obj)

    def push_initial(self, entries: list[Entry]) -> None:
        """The state at the start; not counted against the buffer, it is bounded by the cache itself."""
        self._initial = entries
        self._capacity += len(entries)

    def push(self, change: Change) -> None:
        """Deliver a change as this watcher sees it: entering its selector is ADDED, leaving DELETED."""
        if self.closed or change.revision <= self._after:
            return
        old, new = change.old, change.new
        before = old is not None and self.wants(old)
        if new is not None and self.wants(new):
            item = CachedEvent(EventType.MODIFIED if before else EventType.ADDED, new, change)
        elif before:
            item = CachedEvent(EventType.DELETED, change.last_state(), change)
        else:
            return
        self._pending_bytes += len(item.entry.raw)
        if len(self._pending) >= self._capacity or self._pending_bytes > CAPACITY_BYTES:
            self.close()
            return
        self._pending.append(item)
        self._notify()

    def close(self) -> None:
        """No more events: the client is to come again."""
        self.closed = True
        self._notify()

    def nudge(self) -> None:
        """Let `next` return without events: whoever waits there has other work."""
        self._notify()

    @property
    def pending(self) -> int:
        """How many events wait."""
        return len(self._initial) + len(self._pending)

    def take_first(self) -> Iterator[CachedEvent]:
        """The state at the start, then what is pending. The state's events are made as they are asked for."""
        entries, self._initial = self._initial, []
        return chain((CachedEvent(EventType.ADDED, entry) for entry in entries), self.take())

    def take(self) -> list[CachedEvent]:
        """What is pending; empties the buffer."""
        items, self._pending = self._pending, []
        self._pending_bytes = 0
        return items

    async def next(self, timeout_s: float) -> list[CachedEvent]:
        """Pending events, waiting up to `timeout_s` for some; empty when there are none or it is closed."""
        if not self._pending and not self.closed:
            loop = asyncio.get_running_loop()
            self._wake = loop.create_future()
            # A watch waits for the same moment again after each event, and a timer costs as much as the event.
            due_s = loop.time() + timeout_s
            if self._timer is None or abs(due_s - self._due_s) > SAME_MOMENT_S:
                self.rest()
                self._timer, self._due_s = loop.call_later(max(timeout_s, 0.0), self._ring), due_s
            try:
                await self._wake
            except asyncio.CancelledError:
                self.rest()
                raise
            finally:
                self._wake = None
        return self.take()

    def rest(self) -> None:
        """Nobody is going to wait here."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _ring(self) -> None:
        self._timer = None
        self._notify()

    def _notify(self) -> None:
        if self._wake is not None and not self._wake.done():
            self._wake.set_result(None)
