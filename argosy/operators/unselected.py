"""Finds the objects that have a reconciler's finalizer but do not match its `labels`, and so are not in its cache.

One that is seen to lose its label is finalized at once. Any other is finalized only when it is deleted, so that an
upgrade with a narrower selector does not destroy what the old version created.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from argosy.informer import Informer
from argosy.objects import meta, selectors
from argosy.objects.types import JsonObject
from argosy.operators.caches import Cached


class Unselected:
    """Tracks the objects outside a reconciler's cache that it still has to finalize."""

    def __init__(
        self, primary: Cached, everything: Informer, finalizers: Collection[str], enqueue: Callable[[str], None]
    ) -> None:
        """Start tracking. `everything` caches the metadata of all objects of the reconciled resource."""
        self.others: list[selectors.Selector] = []
        """The selectors of the operator's other reconcilers that use the same finalizer on this resource."""
        self._everything = everything
        self._finalizers = finalizers
        self._selector = selectors.parse(primary.watch.labels)
        self._departed: dict[str, str] = {}
        """The UID of each object that left the cache."""

        def depart(obj: JsonObject) -> None:
            self._departed[meta.key(obj)] = meta.uid(obj)

        def check(obj: JsonObject) -> None:
            if self._awaits_deletion(obj) and not self._selector.matches(meta.labels(obj)):
                enqueue(meta.key(obj))

        primary.informer.add_handler(added=lambda obj: self.forget(meta.key(obj)), deleted=depart)
        everything.add_handler(added=check, updated=lambda _old, new: check(new))

    def may_need_finalizing(self, key: str) -> bool:
        """Return whether an object that is not in the reconciler's cache is worth reading from the API server."""
        return key in self._departed or self._awaits_deletion(self._everything.get(key) or {})

    def needs_finalizing(self, obj: JsonObject, field_manager: str) -> bool:
        """Return whether to finalize an object that was just read from the API server."""
        if any(each.matches(meta.labels(obj)) for each in (self._selector, *self.others)):
            return False
        if self._departed.get(meta.key(obj)) == meta.uid(obj):
            return True
        return meta.is_deleting(obj) and not self._is_held_by_another(obj, field_manager)

    def forget(self, key: str) -> None:
        """Drop what is remembered about an object that needs no more work."""
        self._departed.pop(key, None)

    def _awaits_deletion(self, obj: JsonObject) -> bool:
        return meta.is_deleting(obj) and any(each in self._finalizers for each in meta.finalizers(obj))

    def _is_held_by_another(self, obj: JsonObject, field_manager: str) -> bool:
        """Return whether an operator with another name added the finalizer, as one for another shard does."""
        for entry in meta.metadata(obj).get("managedFields") or ():
            fields = entry.get("fieldsV1") or {}
            added = fields.get("f:metadata", {}).get("f:finalizers", {})
            # A manager that also wrote the content is a user or a restore from a backup.
            if len(fields) == 1 and any(f'v:"{each}"' in added for each in self._finalizers):
                return bool(entry.get("manager") != field_manager)
        return False
