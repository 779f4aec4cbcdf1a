"""Caches the objects that match the most recently used label selectors of a resource.

The first list with a selector scans all objects. Later lists reuse the result, which is kept current by testing every
change against each cached selector.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable
from typing import Final

from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.cache.ordered_entries import OrderedEntries
from argosy.objects.selectors import Selector

MOST: Final = 16


class LabelViews:
    def __init__(self) -> None:
        self._views: OrderedDict[Selector, OrderedEntries] = OrderedDict()

    def view(self, selector: Selector, entries: Iterable[Entry]) -> OrderedEntries:
        """Return the entries that match `selector`. `entries` must be all of them, and is scanned on a cache miss."""
        found = self._views.get(selector)
        if found is None:
            found = self._views[selector] = OrderedEntries(entry for entry in entries if _fits(selector, entry))
            if len(self._views) > MOST:
                self._views.popitem(last=False)
        else:
            self._views.move_to_end(selector)
        return found

    def change(self, new: Entry | None, old: Entry | None) -> None:
        for selector, view in self._views.items():
            if new is not None and _fits(selector, new):
                view.put(new)
            elif old is not None and _fits(selector, old):
                view.remove(old.key)

    def clear(self) -> None:
        self._views.clear()


def _fits(selector: Selector, entry: Entry) -> bool:
    return selector.matches(entry.obj["metadata"].get("labels") or {})
