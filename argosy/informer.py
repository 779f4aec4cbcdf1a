"""Informers: local caches of a resource, kept current by list and watch, with indexes and event handlers.

    pods = factory.informer("", "v1", "pods", fields="spec.nodeName=node-1")
    pods.add_handler(added=..., updated=..., deleted=...)
    await pods.wait_synced()
    pods.get("default/web-0"); pods.by_owner(uid); pods.by_index("node", "node-1")

Controllers, the scheduler, the kubelet, the proxy and DNS read state here instead of from the API server. This
corresponds to the Reflector and SharedIndexInformer of client-go `tools/cache`.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from argosy import logs
from argosy.access_warnings import AccessTracker
from argosy.client import Client, Event, EventType, ObjectList, Resource
from argosy.host import Host
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.tasks import background

log = logs.get("argosy.informer")

BACKOFF_MIN_S: Final = 0.1
BACKOFF_MAX_S: Final = 10.0
REMOVED_BACKOFF_MAX_S: Final = 2.0
"""The longest backoff for a resource whose CRD was deleted, so that a recreated one is noticed soon."""
PAGE_ITEMS: Final = 1000
YIELD_EVERY_ITEMS: Final = 500
"""While processing a long list, yield to the event loop after this many items."""
NAMESPACE_INDEX: Final = "namespace"
OWNER_INDEX: Final = "owner"

Objects = list[JsonObject]
Keys = list[str]
_Listed = tuple[str, str, JsonObject]
"""An object's key, its resourceVersion and the transformed object."""
_Index = dict[str, dict[str, None]]
"""The object keys for each indexed value."""
IndexFunction = Callable[[JsonObject], Iterable[str]]
"""A pure function that returns the values under which an object is indexed."""


class Source(Protocol):
    """The list and watch operations that an informer needs. `argosy.Resource` implements them."""

    @property
    def plural(self) -> str:
        """The resource's plural name, such as `pods`."""
        ...

    async def pause(self, seconds: float) -> None:
        """Sleep before retrying a failed list or watch."""
        ...

    async def list(
        self,
        *,
        namespace: str = "",
        labels: str = "",
        fields: str = "",
        resource_version: str = "",
        limit: int = 0,
        continue_: str = "",
    ) -> ObjectList:
        """List the resource's objects that match the label and field selectors. `limit` and `continue_` paginate."""
        ...

    def watch_batches(
        self,
        *,
        namespace: str = "",
        labels: str = "",
        fields: str = "",
        resource_version: str = "",
        bookmarks: bool = False,
        initial_events: bool = False,
    ) -> AsyncIterator[Sequence[Event]]:
        """Watch the resource, and yield events that arrive together as one batch."""
        ...


@dataclass(frozen=True)
class Handler:
    """The callbacks registered by `Informer.add_handler`.

    They run in order of the changes, in the informer's task, so they must be quick and cannot be async. An object
    that is deleted and recreated with the same name is reported as deleted and then as added.
    """

    added: Callable[[JsonObject], None] | None = None
    updated: Callable[[JsonObject, JsonObject], None] | None = None
    """Called with the old and the new object."""
    deleted: Callable[[JsonObject], None] | None = None
    """Called with the last known state of the object."""


def by_namespace(obj: JsonObject) -> Iterable[str]:
    """Return an object's namespace as its only informer index value."""
    return (meta.namespace(obj),)


def by_owner_uid(obj: JsonObject) -> Iterable[str]:
    """Return the UIDs of an object's owners as its informer index values."""
    return [str(owner.get("uid", "")) for owner in meta.owner_references(obj)]


def by_label(label: str) -> IndexFunction:
    """Return an index function that indexes objects by the value of one label."""

    def values(obj: JsonObject) -> Iterable[str]:
        value = meta.labels(obj).get(label)
        return () if value is None else (value,)

    return values


class Cache:
    """Objects keyed by `namespace/name`, with indexes. Results are in insertion order.

    An index is built on first use and maintained afterwards, because most clusters never use most indexes.
    """

    def __init__(self) -> None:
        self._objects: dict[str, JsonObject] = {}
        self._functions: dict[str, IndexFunction] = {}
        self._indexes: dict[str, _Index] = {}
        self.add_index(NAMESPACE_INDEX, by_namespace)
        self.add_index(OWNER_INDEX, by_owner_uid)

    def __len__(self) -> int:
        return len(self._objects)

    def __iter__(self) -> Iterator[str]:
        return iter(self._objects)

    def add_index(self, name: str, function: IndexFunction) -> None:
        """Register an index. If the name is already registered, keep the first function."""
        self._functions.setdefault(name, function)

    def get(self, key: str) -> JsonObject | None:
        """Return the cached object with key `namespace/name`, or None."""
        return self._objects.get(key)

    def keys(self) -> Keys:
        """Return the `namespace/name` keys of all cached objects."""
        return list(self._objects)

    def list(self) -> Objects:
        """Return all cached objects in insertion order."""
        return list(self._objects.values())

    def by_index(self, name: str, value: str) -> Objects:
        """Return the objects indexed under `value`. Raises KeyError for an unknown index."""
        return [self._objects[key] for key in self._index(name).get(value, ())]

    def count(self, name: str, value: str) -> int:
        """Return the number of objects indexed under `value`."""
        return len(self._index(name).get(value, ()))

    def index_values(self, name: str) -> Keys:
        """Return the values under which the index `name` has at least one object."""
        return list(self._index(name))

    def put(self, key: str, obj: JsonObject) -> JsonObject | None:
        """Store an object and return the one that it replaces, if any."""
        old = self._objects.get(key)
        self._objects[key] = obj
        for name, index in self._indexes.items():
            function = self._functions[name]
            before, after = () if old is None else function(old), function(obj)
            if before != after:
                _remove_from_index(index, key, before)
                _add_to_index(index, key, after)
        return old

    def pop(self, key: str) -> JsonObject | None:
        """Remove an object from the cache and its indexes, and return it, or None if it was not cached."""
        old = self._objects.pop(key, None)
        if old is not None:
            for name, index in self._indexes.items():
                _remove_from_index(index, key, self._functions[name](old))
        return old

    def _index(self, name: str) -> _Index:
        index = self._indexes.get(name)
        if index is None:
            function, index = self._functions[name], {}
            for key, obj in self._objects.items():
                _add_to_index(index, key, function(obj))
            self._indexes[name] = index
        return index


def _add_to_index(index: _Index, key: str, values: Iterable[str]) -> None:
    for value in values:
        index.setdefault(value, {})[key] = None


def _remove_from_index(index: _Index, key: str, values: Iterable[str]) -> None:
    for value in values:
        keys = index.get(value)
        if keys is not None:
            keys.pop(key, None)
            if not keys:
                del index[value]


class Informer:
    """A local cache of one resource, kept current by list and watch while `run` is running.

    A broken watch resumes from the last resourceVersion. If that has expired, the informer lists again and reports
    missing objects as deleted. Cached objects are shared, so copy one with `meta.copy_object` before changing it.
    """

    def __init__(
        self,
        source: Source,
        host: Host,
        *,
        namespace: str = "",
        labels: str = "",
        fields: str = "",
        indexes: Mapping[str, IndexFunction] | None = None,
        transform: Callable[[JsonObject], JsonObject] | None = None,
        consistent: bool = False,
    ) -> None:
        """Create an informer. `transform` is a pure function applied before caching, for example to drop fields.

        With `consistent`, the first list is a consistent read instead of whatever a server has cached.
        """
        self.source = source
        self.resource_version = ""
        """The resourceVersion of the last change applied to the cache."""
        self.has_synced = False
        self._host = host
        self._namespace, self._labels, self._fields = namespace, labels, fields
        self._transform = transform
        self._consistent = consistent
        self._access = AccessTracker(
            getattr(source, "client", None), f"{source.plural}.{getattr(source, 'group', '')}".rstrip(".")
        )
        self._handlers: list[Handler] = []
        self._on_relist: list[Callable[[], None]] = []
        self._cache = Cache()
        self._synced = asyncio.Event()
        self._forbidden = asyncio.Event()
        self._backoff_s = BACKOFF_MIN_S
        for name, function in (indexes or {}).items():
            self.add_index(name, function)

    def __len__(self) -> int:
        return len(self._cache)

    def add_index(self, name: str, function: IndexFunction) -> None:
        """Register an index. `function` returns the values under which `by_index` finds an object."""
        self._cache.add_index(name, function)

    def add_handler(
        self,
        *,
        added: Callable[[JsonObject], None] | None = None,
        updated: Callable[[JsonObject, JsonObject], None] | None = None,
        deleted: Callable[[JsonObject], None] | None = None,
    ) -> Handler:
        """Register callbacks for changes. `added` is called at once for each object already in the cache."""
        handler = Handler(added, updated, deleted)
        self._handlers.append(handler)
        for obj in self._cache.list():
            self._notify_added(handler, obj)
        return handler

    def on_relist(self, callback: Callable[[], None]) -> None:
        """Register a callback to run whenever the informer has had to list all objects again.

        Handlers miss changes that cancel out before such a list, as when an object is created and deleted.
        """
        self._on_relist.append(callback)

    def remove_handler(self, handler: Handler) -> None:
        """Unregister a handler that `add_handler` returned."""
        self._handlers.remove(handler)

    def get(self, key: str) -> JsonObject | None:
        """Return the cached object with key `namespace/name` (`name` if it is cluster-scoped), or None."""
        return self._cache.get(key)

    def list(self, namespace: str = "") -> Objects:
        """Return the cached objects of a namespace, or of all namespaces by default."""
        return self._cache.by_index(NAMESPACE_INDEX, namespace) if namespace else self._cache.list()

    def count(self, namespace: str) -> int:
        """Return the number of cached objects in a namespace."""
        return self._cache.count(NAMESPACE_INDEX, namespace)

    def keys(self) -> Keys:
        """Return the keys of all cached objects."""
        return self._cache.keys()

    def by_index(self, name: str, value: str) -> Objects:
        """Return the objects indexed under `value`. Raises KeyError for an unknown index."""
        return self._cache.by_index(name, value)

    def is_indexed(self, name: str, value: str) -> bool:
        """Return whether any object is indexed under `value`, without building the list."""
        return self._cache.count(name, value) > 0

    def index_values(self, name: str) -> Keys:
        """Return the values under which an index has at least one object."""
        return self._cache.index_values(name)

    def by_owner(self, uid: str) -> Objects:
        """Return the objects that have an owner reference to `uid`, whether or not it is their controller."""
        return self._cache.by_index(OWNER_INDEX, uid)

    async def wait_synced(self) -> None:
        """Wait until the first list is cached and the handlers have been called for it."""
        await self._synced.wait()

    async def wait_forbidden(self) -> None:
        """Wait until a list or watch is rejected with 403. The informer keeps retrying regardless."""
        await self._forbidden.wait()

    async def run(self) -> None:
        """Keep the cache current until cancelled. Failures are retried with exponential backoff."""
        relist = True
        # Whether the next list must be a consistent read: a server's cache may be older than this informer's.
        consistent = self._consistent
        while True:
            try:
                if relist:
                    await self._list(consistent)
                    relist, consistent = False, False
                await self._watch()
            except ApiError as error:
                if error.code == 403:
                    self._forbidden.set()
                if self._access.failed(error, "list" if relist else "watch") and error.code == 403 and not relist:
                    self._backoff_s = BACKOFF_MAX_S / 2  # Each list succeeds and would reset the backoff.
                if error.code == 404 and self.has_synced:
                    self._backoff_s = min(self._backoff_s, REMOVED_BACKOFF_MAX_S)
                expired = error.code == 410 or error.reason in ("Expired", "Gone")
                consistent = consistent or expired or "ResourceVersionTooLarge" in str(error.status)
                # A server that was briefly unavailable still has the changes, so resume the watch.
                was_unavailable = error.code == 503 and not relist
                relist = not was_unavailable
                log.debug("watch ended", resource=self.source.plural, code=error.code, error=error.message)
                if expired and self._backoff_s == BACKOFF_MIN_S:
                    # A new list fixes this and needs no backoff, unless that list expires too.
                    self._backoff_s *= 2
                    continue
            except asyncio.CancelledError:
                raise
            except Exception:
                log.exception("informer failed, relisting", resource=self.source.plural)
                relist, consistent = True, True
            await self._back_off()

    async def _back_off(self) -> None:
        """Sleep before retrying a failed list or watch, with exponential backoff and jitter.

        If the API server was unreachable, the sleep ends early as soon as any other request gets a response.
        """
        await self.source.pause(self._backoff_s * (0.5 + self._host.rng.random()))
        self._backoff_s = min(BACKOFF_MAX_S, self._backoff_s * 2)

    def _reset_backoff(self) -> None:
        self._backoff_s = BACKOFF_MIN_S

    async def _list(self, consistent: bool) -> None:
        """List all objects and replace the informer's cache with them.

        With `consistent`, this is a consistent read. Otherwise the API server may answer from its watch cache, but
        not with a state older than the informer has already seen.
        """
        version = "" if consistent else self.resource_version or "0"
        # At version "0", servers ignore the limit and paginate only if the response would be too large.
        limit = PAGE_ITEMS if version in ("", "0") else 0
        listed: list[_Listed] = []
        continue_ = ""
        while True:
            page = await self.source.list(
                namespace=self._namespace,
                labels=self._labels,
                fields=self._fields,
                resource_version="" if continue_ else version,
                limit=limit,
                continue_=continue_,
            )
            listed.extend(
                (meta.key(obj), meta.resource_version(obj), self._apply_transform(obj)) for obj in page.items
            )
            continue_ = page.continue_
            if not continue_:
                break
        callbacks = self._on_relist if self.has_synced else ()
        await self._replace(listed, page.resource_version)
        for callback in callbacks:
            callback()
        self._access.succeeded("list")
        self._reset_backoff()

    def _apply_transform(self, obj: JsonObject) -> JsonObject:
        return self._transform(obj) if self._transform else obj

    async def _replace(self, listed: Sequence[_Listed], version: str) -> None:
        present = dict.fromkeys(key for key, _, _ in listed)
        for key in [key for key in self._cache if key not in present]:
            self._remove(key, None)
        for number, (key, revision, transformed) in enumerate(listed):
            old = self._cache.get(key)
            if old is None or meta.resource_version(old) != revision:
                self._put(key, transformed)
            if number % YIELD_EVERY_ITEMS == YIELD_EVERY_ITEMS - 1:
                await asyncio.sleep(0)
        self.resource_version = version
        self.has_synced = True
        self._synced.set()

    async def _watch(self) -> None:
        """Apply changes until the server closes the watch."""
        batches = self.source.watch_batches(
            namespace=self._namespace,
            labels=self._labels,
            fields=self._fields,
            resource_version=self.resource_version,
            bookmarks=True,
        )
        async for batch in batches:
            for event in batch:
                if event.type is EventType.DELETED:
                    self._remove(meta.key(event.object), event.object)
                elif event.type is not EventType.BOOKMARK:
                    self._apply(event.object)
                self.resource_version = meta.resource_version(event.object) or self.resource_version
            if batch:
                self._access.succeeded("watch")
                self._reset_backoff()

    def _apply(self, obj: JsonObject) -> None:
        self._put(meta.key(obj), self._apply_transform(obj))

    def _put(self, key: str, transformed: JsonObject) -> None:
        old = self._cache.get(key)
        if old is not None and meta.uid(old) != meta.uid(transformed):
            self._remove(key, None)
            old = None
        self._cache.put(key, transformed)
        for handler in self._handlers:
            if old is None:
                self._notify_added(handler, transformed)
            elif handler.updated is not None:
                try:
                    handler.updated(old, transformed)
                except Exception:
                    log.exception("update handler failed", resource=self.source.plural, key=key)

    def _remove(self, key: str, last: JsonObject | None) -> None:
        """Remove an object and call the handlers. `last` is its final state, if the server reported it."""
        old = self._cache.pop(key)
        if old is None:
            return
        gone = old if last is None else self._apply_transform(last)
        for handler in self._handlers:
            if handler.deleted is not None:
                try:
                    handler.deleted(gone)
                except Exception:
                    log.exception("delete handler failed", resource=self.source.plural, key=key)

    def _notify_added(self, handler: Handler, obj: JsonObject) -> None:
        if handler.added is not None:
            try:
                handler.added(obj)
            except Exception:
                log.exception("add handler failed", resource=self.source.plural, key=meta.key(obj))


class InformerFactory:
    """Creates and runs shared informers. Callers that request the same resource and selectors get the same one."""

    def __init__(self, client: Client, host: Host, *, lean: bool = False) -> None:
        """Create the factory. With `lean`, cached objects have no managedFields, which saves memory."""
        self._lean = lean
        self._client = client
        self._host = host
        self._informers: dict[tuple[str, ...], Informer] = {}
        self._tasks: dict[tuple[str, ...], asyncio.Task[None]] = {}
        self._users: Counter[Informer] = Counter()
        self._started = False

    def informer(
        self,
        group: str,
        version: str,
        plural: str,
        *,
        namespace: str = "",
        labels: str = "",
        fields: str = "",
    ) -> Informer:
        """Return the shared informer for a resource and selectors. It starts at once if the factory is running."""
        key = (group, version, plural, namespace, labels, fields)
        found = self._informers.get(key)
        if found is None:
            source = self._client.resource(group, version, plural)
            source = source.lean() if self._lean else source
            found = self._informers[key] = self._create(source, group, namespace, labels, fields)
            if self._started:
                self._start(key)
        self._users[found] += 1
        return found

    def _create(self, source: Source, group: str, namespace: str, labels: str, fields: str) -> Informer:
        return Informer(source, self._host, namespace=namespace, labels=labels, fields=fields)

    def of(self, resource: Resource, *, fields: str = "") -> Informer:
        """Return the shared informer for a resource handle, such as `client.pods`."""
        return self.informer(resource.group, resource.version, resource.plural, fields=fields)

    def metadata_informer(self, group: str, version: str, plural: str) -> Informer:
        """Return a shared informer for callers that need only objects' metadata, such as names, labels and owners.

        If the factory already has an informer that caches this resource's whole objects, that one is returned. So
        request whole-object informers first, or the resource is watched twice.
        """
        whole = self._informers.get((group, version, plural, "", "", ""))
        if whole is not None:
            self._users[whole] += 1
            return whole
        key = (group, version, plural, "", "", "", "metadata")
        found = self._informers.get(key)
        if found is None:
            source = self._client.resource(group, version, plural).outlines()
            found = self._informers[key] = Informer(source, self._host, transform=meta.outline)
            if self._started:
                self._start(key)
        self._users[found] += 1
        return found

    async def run(self) -> None:
        """Run all informers, including those created later, until cancelled."""
        self.start()
        try:
            await asyncio.get_running_loop().create_future()
        finally:
            await self.stop()

    def start(self) -> None:
        """Start all informers in the background, including those created later."""
        self._started = True
        for key in self._informers:
            if key not in self._tasks:
                self._start(key)

    async def stop(self) -> None:
        """Stop all informers and wait for their tasks to end."""
        self._started = False
        tasks = list(self._tasks.values())
        self._tasks.clear()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def release(self, informer: Informer) -> None:
        """Undo one request for a shared informer, and stop it if nobody else has requested it."""
        self._users[informer] -= 1
        if self._users[informer] <= 0:
            await self.forget(informer)

    async def forget(self, informer: Informer) -> None:
        """Stop and remove an informer for all of its users. Use `release` if it may be shared."""
        del self._users[informer]
        for key, held in list(self._informers.items()):
            if held is informer:
                del self._informers[key]
                task = self._tasks.pop(key, None)
                if task is not None:
                    task.cancel()
                    await asyncio.gather(task, return_exceptions=True)

    async def wait_synced(self) -> None:
        """Wait until every existing informer has cached its first list."""
        for informer in list(self._informers.values()):
            await informer.wait_synced()

    def _start(self, key: tuple[str, ...]) -> None:
        name = f"informer {key[2]}"
        self._tasks[key] = background.spawn_essential(self._informers[key].run(), name)
