"""A list of names that finds those similar to a given one without scanning them all."""

from __future__ import annotations

import bisect
from functools import cached_property
from typing import Final

NEIGHBOURS_PER_SIDE: Final = 15
"""How many names on each side of a given one are compared with it."""


class NameIndex(list[str]):
    """A list of names that can be searched for near matches. It must not be changed once `similar_candidates` has
    been called.
    """

    def similar_candidates(self, name: str) -> dict[str, str]:
        """Return the names that the lower-case `name` may be a misspelling of, keyed by their lower-case form.
        A misspelling leaves the start or the end of a name intact, so in a long list the candidates are its
        neighbours when names are sorted forwards and when they are sorted backwards.
        """
        if len(self) <= 4 * NEIGHBOURS_PER_SIDE:
            return self._by_lower
        near = [
            *_neighbours(self._forwards, name),
            *(each[::-1] for each in _neighbours(self._backwards, name[::-1])),
        ]
        return {each: self._by_lower[each] for each in near}

    @cached_property
    def _by_lower(self) -> dict[str, str]:
        return {each.lower(): each for each in self}

    @cached_property
    def _forwards(self) -> list[str]:
        return sorted(self._by_lower)

    @cached_property
    def _backwards(self) -> list[str]:
        return sorted(each[::-1] for each in self._by_lower)


def _neighbours(names: list[str], name: str) -> list[str]:
    at = bisect.bisect(names, name)
    return names[max(0, at - NEIGHBOURS_PER_SIDE) : at + NEIGHBOURS_PER_SIDE]
