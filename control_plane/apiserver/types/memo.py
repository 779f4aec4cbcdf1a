"""Results that are asked for again and again, where `functools.lru_cache` does not fit: the key is not the
arguments, or the results are forgotten when something changes."""

from __future__ import annotations

from typing import TypeVar

K = TypeVar("K")
V = TypeVar("V")


class Memo(dict[K, V]):
    """A dict that begins anew when it is full, so that a hit costs no bookkeeping. Threads may share it."""

    __slots__ = ("_most",)

    def __init__(self, most: int) -> None:
        super().__init__()
        self._most = most

    def keep(self, key: K, value: V) -> V:
        """Gives `value` back."""
        if len(self) >= self._most:
            self.clear()
        self[key] = value
        return value
