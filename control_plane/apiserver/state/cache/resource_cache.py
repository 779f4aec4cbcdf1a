"""The cached state of one resource: objects by key, indexes, recent changes, and the watchers of each index value.

A change is offered only to the watchers it can concern: those of everything, of its namespace, of its name, and
of its values of the indexed fields (pods' spec.nodeName), before and after. The feeder is the only writer.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Final

from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.cache.events import Change
from argosy.control_plane.apiserver.state.cache.history import History
from argosy.control_plane.apiserver.state.cache.label_views import LabelViews
from argosy.control_plane.apiserver.state.cache.ordered_entries import OrderedEntries
from argosy.control_plane.apiserver.state.cache.watcher import Watcher
from argosy.objects.selectors import Selector
from argosy.objects.types import JsonObject

ALL: Final = ""
BY_NAMESPACE: Final = "metadata.namespace"
BY_KEY: Final = "key"

FieldGetter = Callable[[JsonObject], str]
Decode = Callable[[str, bytes, int], Entry]


class TooOld(Exception):
    """The revision is older than the kept changes; `oldest` is the first that can be resumed from."""

    def __init__(self, revision: int, oldest: int) -> None:
        super().__init__(f"too old resource version: {revision} ({oldest})")
        self.oldest = oldest


class ResourceCache:
    """`prefix` is the store's key prefix, e.g. `/registry/pods/`; `indexed` the indexed field labels."""

    def __init__(
        self, prefix: str, indexed: Mapping[str, FieldGetter] | None = None, decode: Decode = Entry.stored
    ) -> None:
        """`decode` makes an entry of (key, stored bytes, revision)."""
        self.prefix = prefix
        self.decode = decode
        self._indexed = dict(indexed or {})
        self._entries: dict[str, Entry] = {}
        self._ordered = OrderedEntries()
        self._views = LabelViews()
        self._by_field: dict[str, dict[str, dict[str, Entry]]] = {name: {} for name in self._indexed}
        """The objects by their values of the indexed fields, then by key."""
        self.history = History()
        self._watchers: dict[tuple[str, str], dict[int, Watcher]] = {}
        """By bucket, which is (indexed field, value); each stands in the narrowest that holds all it may see."""
        self._watcher_count = 0
        self.changed_revision = 0
        """The revision of the last change of this resource."""
        self.ready = False
        self.unread: dict[str, str] = {}
        """Keys of stored objects that could not be decrypted, and why."""

    def __len__(self) -> int:
        return len(self._entries)

    @property
    def watchers(self) -> int:
        return self._watcher_count

    @property
    def oldest(self) -> int:
        return self.history.oldest

    def get(self, key: str) -> Entry | None:
        return self._entries.get(key)

    def entries(self) -> Collection[Entry]:
        """Every object, in no order; a view that follows all changes."""
        return self._entries.values()

    def select(self, namespace: str = "", field: str = "", value: str = "") -> list[Entry]:
        """Objects in the order of their keys; of one namespace, or of one value of an indexed field."""
        return list(self.walk(namespace, field, value))

    def walk(self, namespace: str = "", field: str = "", value: str = "", start: str = "") -> Iterator[Entry]:
        """The same from key `start` on, one by one. To be used up before the next change."""
        if field not in self._by_field:
            return self._ordered.walk(namespace, start)
        found = self._by_field[field].get(value, {})
        space = f"{namespace}/" if namespace else ""
        return (found[key] for key in sorted(found) if key >= start and key.startswith(space))

    def count(self, namespace: str = "", start: str = "") -> int:
        """How many there are in a namespace, or everywhere, from key `start` on."""
        return self._ordered.count(namespace, start)

    def view(self, labels: Selector) -> OrderedEntries:
        """The objects with these labels."""
        return self._views.view(labels, self._entries.values())

    def indexes(self, field: str) -> bool:
        return field in self._by_field

    # what the feeder does

    def reset(self, entries: Iterable[Entry], revision: int) -> None:
        """Start anew from a full read at `revision`; watchers are cut off, for changes were missed."""
        self._entries.clear()
        self._views.clear()
        for values in self._by_field.values():
            values.clear()
        self.history.clear(revision)
        for entry in entries:
            self._put(entry, None)
            self.changed_revision = max(self.changed_revision, entry.revision)
        self._ordered = OrderedEntries(self._entries.values())
        self.ready = True
        self.retire()

    def miss(self, revision: int) -> None:
        """A change could not be read: no watcher gets past it without listing anew."""
        self.history.clear(revision)
        self.retire()

    def retire(self) -> None:
        """Cut watchers off. What is there stays, for requests that are under way when another cache takes over."""
        for bucket in list(self._watchers.values()):
            for watcher in list(bucket.values()):
                watcher.close()

    def apply(self, key: str, entry: Entry | None, revision: int) -> None:
        """One change from the store: the new state, or None for a deletion."""
        old = self._entries.get(key)
        if entry is None and old is None:
            return
        if old is not None and revision <= old.revision:
            return
        if entry is None:
            self._remove(key, old)
            self._ordered.remove(key)
        else:
            self._put(entry, old)
            self._ordered.put(entry)
        self._views.change(entry, old)
        self.changed_revision = revision
        change = Change(revision, entry, old)
        self.history.add(change)
        for watcher in self._watchers_of(change):
            watcher.push(change)

    def _put(self, entry: Entry, old: Entry | None) -> None:
        key = entry.key
        self._entries[key] = entry
        for field, getter in self._indexed.items():
            values = self._by_field[field]
            value = getter(entry.obj)
            if old is not None and (before := getter(old.obj)) != value:
                _drop(values, before, key)
            values.setdefault(value, {})[key] = entry

    def _remove(self, key: str, old: Entry | None) -> None:
        assert old is not None
        del self._entries[key]
        for field, getter in self._indexed.items():
            _drop(self._by_field[field], getter(old.obj), key)

    def _watchers_of(self, change: Change) -> list[Watcher]:
        if not self._watchers:
            return []
        keys = {(ALL, ""): None, (BY_KEY, change.entry.key): None}
        namespace = change.entry.obj["metadata"].get("namespace")
        if namespace:
            keys[BY_NAMESPACE, namespace] = None
        for field, getter in self._indexed.items():
            for entry in (change.old, change.new):
                if entry is not None:
                    keys[field, getter(entry.obj)] = None
        found: list[Watcher] = []
        for key in keys:
            bucket = self._watchers.get(key)
            if bucket:
                found.extend(bucket.values())
        return found

    # what watchers do

    def watch(self, watcher: Watcher, bucket: tuple[str, str], since: int | None) -> None:
        """Register, after replaying changes since `since`; None: only what comes. Raises TooOld."""
        if since is not None:
            if since < self.history.oldest:
                raise TooOld(since, self.history.oldest)
            for change in self.history.since(since):
                watcher.push(change)
        watcher.bucket = bucket
        self._watchers.setdefault(bucket, {})[id(watcher)] = watcher
        self._watcher_count += 1

    def unwatch(self, watcher: Watcher) -> None:
        watcher.rest()
        bucket = self._watchers.get(watcher.bucket)
        if bucket is not None and bucket.pop(id(watcher), None) is not None:
            self._watcher_count -= 1
            if not bucket:
                del self._watchers[watcher.bucket]

    def bucket_for(self, namespace: str, name: str, pinned: Callable[[str], str | None]) -> tuple[str, str]:
        """The narrowest bucket that holds everything a watch of these selectors can see."""
        if name and namespace:
            return BY_KEY, f"{namespace}/{name}"
        for field in self._indexed:
            value = pinned(field)
            if value is not None:
                return field, value
        if namespace:
            return BY_NAMESPACE, namespace
        return ALL, ""


def _drop(groups: dict[str, dict[str, Entry]], value: str, key: str) -> None:
    group = groups.get(value)
    if group is not None:
        group.pop(key, None)
        if not group:
            del groups[value]
