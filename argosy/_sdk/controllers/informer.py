"""Informers: local caches of a resource, kept current by list and watch, with indexes and event handlers.

    pods = factory.informer("", "v1", "pods", fields="spec.nodeName=node-1")
    pods.add_handler(added=..., updated=..., deleted=...)
    await pods.wait_synced()
    pods.get("default/web-0"); pods.by_owner(uid); pods.by_index("node", "node-1")

Controllers, the scheduler, the kubelet, the proxy and DNS read state here instead of from the API server. This
corresponds to the Reflector and SharedIndexInformer of client-go `tools/cache`.
"""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from argosy._base import logs
from argosy._base.callbacks import require_plain
from argosy._base.host import Host
from argosy._base.tasks import background
from argosy._base.tasks.slices import SLICE_ITEMS, consume_in_slices
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk import retries
from argosy._sdk.client import Client
from argosy._sdk.controllers.access_warnings import AccessTracker
from argosy._sdk.listing.cache import (
    NAMESPACE_INDEX,
    OWNER_INDEX,
    Cache,
    IndexFunction,
    Keys,
    Objects,
)
from argosy._sdk.listing.selection import Selection, field_selector, label_selector
from argosy._sdk.resource import Resource
from argosy._sdk.results import Event, EventType, ObjectList
from argosy._sdk.writing.partial_objects import reduce_to_metadata

log = logs.get("argosy._sdk.controllers.informer")

BACKOFF_MAX_S: Final = 10.0
REMOVED_BACKOFF_MAX_S: Final = 2.0
"""The longest backoff for a resource whose CRD was deleted, so that a recreated one is noticed soon."""
PAGE_ITEMS: Final = 1000
RESUMABLE_STATUS_CODES: Final = (429, 502, 503, 504)
"""A server that was overloaded or away still has the changes, and a list would only add to its load."""

_Listed = tuple[str, str, JsonObject]
"""An object's key, its resourceVersion and the transformed object."""
_Listing = list[_Listed]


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

    def __post_init__(self) -> None:
        for name in ("added", "updated", "deleted"):
            object.__setattr__(self, name, require_plain(getattr(self, name), name))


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
        labels: Selection = "",
        fields: Selection = "",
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
        self._namespace = namespace
        self._labels = label_selector(labels)
        self._fields = field_selector(fields)
        self._transform = require_plain(transform, "transform")
        self._consistent = consistent
        self._access = AccessTracker(
            getattr(source, "client", None), f"{source.plural}.{getattr(source, 'group', '')}".rstrip(".")
        )
        self._handlers: list[Handler] = []
        self._on_relist: list[Callable[[], None]] = []
        self._cache = Cache()
        self._synced = asyncio.Event()
        self._forbidden = asyncio.Event()
        self._backoff = retries.Backoff(BACKOFF_MAX_S)
        self._relists = retries.RelistBackoff()
        for name, function in (indexes or {}).items():
            self.add_index(name, function)

    def __len__(self) -> int:
        return len(self._cache)

    def add_index(self, name: str, function: IndexFunction) -> None:
        """Register an index. `function` returns the values under which `by_index` finds an object."""
        self._cache.add_index(name, require_plain(function, "function"))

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
        self._on_relist.append(require_plain(callback, "callback"))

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
        consistent = self._consistent
        while True:
            try:
                await self._list_until_done(consistent)
                error = await self._watch_until_lost()
            except Exception:
                log.exception("informer failed, relisting", resource=self.source.plural)
                error = None
            # A server's cache may be older than this informer's, so only a consistent read can replace its version.
            consistent = error is None or retries.is_version_unavailable(error)
            delay_s = self._relists.next_delay_s(self._host.clock.monotonic())
            if delay_s or not consistent:
                await self._pause(delay_s or retries.MIN_DELAY_S, error)

    async def _stay_empty(self) -> None:
        await self._replace([], "")
        await asyncio.get_running_loop().create_future()

    async def _list_until_done(self, consistent: bool) -> None:
        while True:
            try:
                await self._list(consistent)
            except ApiError as error:
                self._report(error, "list")
                consistent = consistent or retries.is_version_unavailable(error)
                await self._pause(self._backoff.next_delay_s(), error)
            else:
                return

    async def _watch_until_lost(self) -> ApiError:
        """Watch, resuming whenever that is possible, and return the error that makes a new list necessary."""
        while True:
            began_s = self._host.clock.monotonic()
            failure = None
            try:
                await self._watch()
            except ApiError as error:
                self._report(error, "watch")
                if error.code not in RESUMABLE_STATUS_CODES or retries.is_version_unavailable(error):
                    return error
                failure = error
            if retries.has_watch_worked(self._host.clock.monotonic() - began_s, failure):
                self._backoff.reset()
            await self._pause(self._backoff.next_delay_s(), failure)

    def _report(self, error: ApiError, verb: str) -> None:
        if error.code == 403:
            self._forbidden.set()
        self._access.failed(error, verb)
        log.debug("watch ended", resource=self.source.plural, code=error.code, error=error.message)

    async def _pause(self, delay_s: float, error: ApiError | None) -> None:
        """Sleep before retrying a list or watch, with jitter, and for at least as long as the server requested.

        If the API server was unreachable, the sleep ends early as soon as any other request gets a response.
        """
        if error is not None and error.code == 404 and self.has_synced:
            delay_s = min(delay_s, REMOVED_BACKOFF_MAX_S)
        requested_s = 0.0 if error is None else retries.requested_delay_s(error, read=True)
        await self.source.pause(requested_s + delay_s * (0.5 + self._host.rng.random()))

    async def _list(self, consistent: bool) -> None:
        """List all objects and replace the informer's cache with them.

        With `consistent`, this is a consistent read. Otherwise the API server may answer from its watch cache, but
        not with a state older than the informer has already seen.
        """
        version = "" if consistent else self.resource_version or "0"
        # At version "0", servers ignore the limit and paginate only if the response would be too large.
        limit = PAGE_ITEMS if version in ("", "0") else 0
        listed: _Listing = []
        continue_ = ""
        while True:
            try:
                page = await self.source.list(
                    namespace=self._namespace,
                    labels=self._labels,
                    fields=self._fields,
                    resource_version="" if continue_ else version,
                    limit=limit,
                    continue_=continue_,
                )
            except ApiError as error:
                if error.code != 410 or not continue_ or not limit:
                    raise
                # The continue token has expired. Without a limit, the source falls back to an unpaged list.
                listed.clear()
                limit = 0
                continue_ = ""
                continue
            items, listed_version, continue_ = list(page.items), page.resource_version, page.continue_
            del page  # Freeing 10,000 pods in one step would take a tenth of a second.
            await consume_in_slices(
                lambda obj: listed.append((meta.key(obj), meta.resource_version(obj), self._apply_transform(obj))),
                items,
            )
            if not continue_:
                break
        callbacks = self._on_relist if self.has_synced else ()
        await self._replace(listed, listed_version)
        for callback in callbacks:
            callback()
        self._access.succeeded("list")
        self._backoff.reset()
        self._relists.record_list(self._host.clock.monotonic())

    def _apply_transform(self, obj: JsonObject) -> JsonObject:
        return self._transform(obj) if self._transform else obj

    async def _replace(self, listed: _Listing, version: str) -> None:
        """Make the cache hold exactly the objects in `listed`, which is emptied."""

        def put(item: _Listed) -> None:
            key, revision, transformed = item
            old = self._cache.get(key)
            # After etcd's data was replaced, one resourceVersion can stand for another object.
            if old is None or meta.resource_version(old) != revision or old != transformed:
                self._put(key, transformed)

        present = dict.fromkeys(key for key, _, _ in listed)
        missing = [key for key in self._cache if key not in present]
        await consume_in_slices(lambda key: self._remove(key, None), missing)
        await consume_in_slices(put, listed)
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
        applied = 0
        async for batch in batches:
            if applied >= SLICE_ITEMS:  # Batches that have already arrived follow each other without a wait.
                applied = 0
                await asyncio.sleep(0)
            applied += len(batch)
            for event in batch:
                if event.type is EventType.DELETED:
                    self._remove(meta.key(event.object), event.object)
                elif event.type is not EventType.BOOKMARK:
                    self._apply(event.object)
                self.resource_version = meta.resource_version(event.object) or self.resource_version
            if batch:
                self._access.succeeded("watch")
                self._backoff.reset()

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
        self.unserved_resources: frozenset[str] = frozenset()
        """The resources, as PLURAL.GROUP, whose informers stay empty instead of waiting for them to be served."""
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
        labels: Selection = "",
        fields: Selection = "",
    ) -> Informer:
        """Return the shared informer for a resource and selectors. It starts at once if the factory is running."""
        labels = label_selector(labels)
        fields = field_selector(fields)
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

    def of(self, resource: Resource, *, fields: Selection = "") -> Informer:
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
            source = self._client.resource(group, version, plural).metadata_only()
            found = self._informers[key] = Informer(source, self._host, transform=reduce_to_metadata)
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
        group, _, plural = key[:3]
        informer = self._informers[key]
        work = informer._stay_empty() if f"{plural}.{group}" in self.unserved_resources else informer.run()
        self._tasks[key] = background.spawn_essential(work, f"informer {plural}")
