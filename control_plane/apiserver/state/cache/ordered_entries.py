"""Entries in the order of their keys. Every change keeps it, so that no list has to sort, and a page costs what it
holds, however many there are.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from operator import attrgetter

from argosy.control_plane.apiserver.state.cache.entry import Entry

_key = attrgetter("key")


class OrderedEntries:
    def __init__(self, entries: Iterable[Entry] = ()) -> None:
        self._entries = sorted(entries, key=_key)
        self._keys = list(map(_key, self._entries))
        """Searched in their place: each entry that a search touches is a miss of the processor's cache."""

    def put(self, entry: Entry) -> None:
        """A new one, or another state of one that is there."""
        at = bisect_left(self._keys, entry.key)
        if at < len(self._keys) and self._keys[at] == entry.key:
            self._entries[at] = entry
        else:
            self._entries.insert(at, entry)
            self._keys.insert(at, entry.key)

    def remove(self, key: str) -> None:
        at = bisect_left(self._keys, key)
        if at < len(self._keys) and self._keys[at] == key:
            del self._entries[at], self._keys[at]

    def walk(self, namespace: str = "", start: str = "") -> Iterator[Entry]:
        """Those of a namespace, or all, from key `start` on. To be used up before the next change."""
        return map(self._entries.__getitem__, self._span(namespace, start))

    def count(self, namespace: str = "", start: str = "") -> int:
        """How many `walk` would give."""
        return len(self._span(namespace, start))

    def _span(self, namespace: str, start: str) -> range:
        if not namespace:
            return range(self._place(start), len(self._entries))
        # "0" is the character after "/".
        return range(self._place(max(f"{namespace}/", start)), self._place(f"{namespace}0"))

    def _place(self, key: str) -> int:
        return bisect_left(self._keys, key)
