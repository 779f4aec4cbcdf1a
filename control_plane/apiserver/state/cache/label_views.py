"""Caches the objects that match the most recently used label selectors of a resource.

The first list with a selector scans all objects. Later lists reuse the result, which is kept current by testing every
change against each cached selector.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable
from typing import Final

from argosy.control_plane.apiserver.state.cache.entry import CacheEntry
from argosy.control_plane.apiserver.state.cache.ordered_entries import OrderedEntries
from argosy.objects.selectors import Selector

MAX_CACHED_SELECTORS: Final = 16


class LabelSelectorCache:
    """Remembers which watch cache entries match recently used label selectors, so that repeated lists need no
    scan.
    """

    def __init__(self) -> None:
        self._views: OrderedDict[Selector, OrderedEntries] = OrderedDict()

    def matching_entries(self, selector: Selector, entries: Iterable[CacheEntry]) -> OrderedEntries:
        """Return the watch cache entries that match the label selector `selector`.

        `entries` must hold all of the resource's entries. It is scanned only if the result for this selector is not
        cached yet.
        """
        found = self._views.get(selector)
        if found is None:
            found = self._views[selector] = OrderedEntries(entry for entry in entries if _matches(selector, entry))
            if len(self._views) > MAX_CACHED_SELECTORS:
                self._views.popitem(last=False)
        else:
            self._views.move_to_end(selector)
        return found

    def apply_change(self, new: CacheEntry | None, old: CacheEntry | None) -> None:
        """Update each cached selector's matches after an object changed from `old` to `new`. None means that it is
        absent.
        """
        for selector, view in self._views.items():
            if new is not None and _matches(selector, new):
                view.put(new)
            elif old is not None and _matches(selector, old):
                view.remove(old.key)

    def clear(self) -> None:
        """Forget all cached label selectors and their matching entries."""
        self._views.clear()


def _matches(selector: Selector, entry: CacheEntry) -> bool:
    return selector.matches(entry.obj["metadata"].get("labels") or {})
