"""Maps the events of a reconciler's caches to the keys to reconcile, like controller-runtime's `pkg/handler`."""

import functools
from collections.abc import Callable, Iterable
from typing import Any

from argosy._base import logs
from argosy._base.callbacks import require_plain
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.operators.caches import Cached, ReconcilerCaches
from argosy._sdk.operators.own_writes import Change, OwnWrites
from argosy._sdk.writing import write_log

log = logs.get("argosy.operator")

KeysOf = Callable[[JsonObject], Iterable[str]]


def passes_filter(cached: Cached, old: JsonObject, new: JsonObject) -> bool:
    """Return whether an update needs a reconcile. No filter can hide one that a deletion may depend on."""
    event_filter = cached.watch.event_filter
    if event_filter is None or meta.is_deleting(new) or meta.finalizers(old) != meta.finalizers(new):
        return True
    try:
        versions = [cached.type.copy(old), cached.type.copy(new)]
    except ValueError:
        return True
    try:
        return bool(require_plain(event_filter, "event_filter")(*versions))
    except Exception:
        log.exception("an `event_filter` failed", resource=cached.type, key=meta.key(new))
        return True


class Triggers:
    """Queues the keys that each change concerns."""

    def __init__(self, name: str, caches: ReconcilerCaches, own_writes: OwnWrites) -> None:
        self._name = name
        self._caches = caches
        self._primary = caches.primary
        self._own_writes = own_writes

    def connect(self, reconciler: object) -> None:
        """Register the event handlers. `reconciler` is passed to the `keys` functions."""
        self._follow(self._primary, lambda obj: [meta.key(obj)])
        for each in self._caches.owned:
            self._follow(each, self._owner_keys)
            each.informer.add_handler(deleted=functools.partial(self._forget_owned, each))
        for number, each in enumerate((*self._caches.owned, *self._caches.watched)):
            if each.watch.references is not None:
                index = f"{self._name}/{number}"
                self._primary.informer.add_index(index, functools.partial(self._referenced_keys, each))
                self._follow(each, functools.partial(self._referring_keys, index))
            if each.watch.keys is not None:
                self._follow(each, functools.partial(self._mapped_keys, each, reconciler))
            # An object that was created and deleted while its watch was broken causes no event.
            each.informer.on_relist(lambda: self._enqueue(self._primary.informer.keys()))

    def _enqueue(self, keys: Iterable[str]) -> None:
        for key in keys:
            self._own_writes.enqueue(key)

    def _follow(self, cached: Cached, keys_of: KeysOf) -> None:
        def added(obj: JsonObject) -> None:
            for key in keys_of(obj):
                self._own_writes.saw(key, Change(meta.uid(obj), "", meta.resource_version(obj)))

        def deleted(obj: JsonObject) -> None:
            for key in keys_of(obj):
                self._own_writes.saw(key, Change(meta.uid(obj), "", write_log.DELETED))

        def updated(old: JsonObject, new: JsonObject) -> None:
            if passes_filter(cached, old, new):
                for key in dict.fromkeys((*keys_of(old), *keys_of(new))):
                    self._own_writes.saw(key, Change.between(old, new))

        cached.informer.add_handler(added=added, updated=updated, deleted=deleted)

    def _owner_keys(self, obj: JsonObject) -> list[str]:
        owner = meta.controller_of(obj) or {}
        group = str(owner.get("apiVersion", "")).rpartition("/")[0]
        if (group, owner.get("kind")) != (self._primary.type.name.group, self._primary.type.kind):
            return []
        return [self._primary.key(meta.namespace(obj), owner["name"])]

    def _forget_owned(self, cached: Cached, obj: JsonObject) -> None:
        cached.applied.pop(meta.key(obj), None)
        self._enqueue(sorted(cached.blocking.pop(meta.key(obj), ())))

    def _referenced_keys(self, cached: Cached, obj: JsonObject) -> list[str]:
        assert cached.watch.references is not None
        try:
            found = cached.watch.references(self._primary.type.decode(obj)) or ()
            listed = [name for name in ((found,) if isinstance(found, str) else found) if name]
            return [name if "/" in name else cached.key(meta.namespace(obj), name) for name in listed]
        except Exception:  # An index function that raises would break the cache for all objects.
            log.exception("a `references` function failed", controller=self._name, key=meta.key(obj))
            return []

    def _referring_keys(self, index: str, obj: JsonObject) -> list[str]:
        return [meta.key(each) for each in self._primary.informer.by_index(index, meta.key(obj))]

    def _mapped_keys(self, cached: Cached, reconciler: Any, obj: JsonObject) -> list[str]:
        assert cached.watch.keys is not None
        try:
            return list(cached.watch.keys(reconciler, cached.type.copy(obj)))
        except Exception:  # The other version of an updated object must still be mapped.
            log.exception("a `keys` function failed", controller=self._name, key=meta.key(obj))
            return []
