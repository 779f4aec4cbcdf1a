"""Per-user concurrency limits for large bodies, so that one user's requests never wait for another user's."""

from __future__ import annotations

import asyncio
from weakref import WeakValueDictionary


class CallerPlaces:
    def __init__(self, most: int) -> None:
        """Allow each caller `most` concurrent holders of its semaphore."""
        self._most = most
        self._taken: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        """Each caller's semaphore, kept only while a request holds it or waits for it."""

    def of(self, caller: str) -> asyncio.Semaphore:
        found = self._taken.get(caller)
        if found is None:
            found = self._taken[caller] = asyncio.Semaphore(self._most)
        return found
