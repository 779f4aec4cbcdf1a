"""A small bounded cache for cases where `functools.lru_cache` does not fit.

Use it when the key is not the function's arguments, or when the cache must be cleared on a change.
"""

from __future__ import annotations

from typing import TypeVar

K = TypeVar("K")
V = TypeVar("V")


class BoundedCache(dict[K, V]):
    """A dict that is cleared when it is full, so that a hit needs no bookkeeping. Threads may share it."""

    __slots__ = ("_most",)

    def __init__(self, max_entries: int) -> None:
        super().__init__()
        self._most = max_entries

    def put(self, key: K, value: V) -> V:
        """Store `value` under `key` and return it."""
        if len(self) >= self._most:
            self.clear()
        self[key] = value
        return value
