"""Feeds all watch caches from a single etcd watch on the whole registry, so that they are at the same revision.

A consistent read of any resource therefore waits for one revision (`consistent`, KEP-2340), bookmarks report that
same revision, and code that reads several resources, such as admission, never sees one lag behind another. Upstream
has one watch per resource and must request each one's progress before it can serve from its cache.

`server` runs the feeder, `verbs.reads` and `verbs.watching` wait on it, `verbs.create` and `verbs.update` hand it the
objects they wrote, and `background.definitions` adds and removes the caches of custom resources.

The feeder lists everything at one revision and then watches for changes. It keeps these invariants:

- Changes are applied in etcd's order, and those of one response without yielding to the event loop.
- `revision` only increases, and all changes up to it have been applied. If a revision is split across several
  responses, it is reached with the last one.
- A broken or stalled watch resumes after `revision` on another endpoint, unnoticed by clients' watches. Only if that
  history has been compacted is everything listed again. Clients' watches are then closed, because they would miss
  changes.
- No reader waits indefinitely on a stalled watch: waiting triggers progress requests, and the watch is replaced after
  `STALLED_S`.
"""

from __future__ import annotations

import asyncio
import contextlib
import heapq
from collections import OrderedDict
from collections.abc import Callable, Iterable, Sequence
from typing import Final, Protocol

from argosy import logs
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.cache.history import Retention
from argosy.control_plane.apiserver.state.cache.resource_cache import ResourceCache
from argosy.control_plane.apiserver.state.cache.watch_keepalive import WatchKeepalive
from argosy.control_plane.apiserver.state.storage.etcd import Compacted, WatchRequests, prefix_end
from argosy.control_plane.apiserver.state.storage.store import ROOT, Store
from argosy.objects.errors import ApiError
from argosy.pb import etcd_pb2 as pb
from argosy.tasks import background
from argosy.wire.rpc import RpcError

RETRY_S: Final = 0.1
MAX_RETRY_S: Final = 1.0
STEADY_S: Final = 1.0
"""A watch that lasted at least this long is restarted without backoff."""
STALLED_S: Final = 2.0
"""A watch that keeps readers waiting this long is replaced by one on another endpoint."""
PROGRESS_AFTER_S: Final = 0.02
"""The delay before the first progress request. Most awaited revisions arrive sooner."""
PROGRESS_EVERY_S: Final = 0.1
RECENT_WRITES: Final = 2048
"""The limit on the number of this server's own writes that are kept until the watch delivers them."""
OWN_BYTES: Final = 32 << 20
"""The limit on the total size of this server's own writes that are kept until the watch delivers them."""
MAX_BUFFERED_CHANGES: Final = 100_000
"""The limit on changes buffered while a new cache is being listed. Beyond it, the list starts over."""
PROGRESS: Final = pb.WatchRequest(progress_request=pb.WatchProgressRequest())
log = logs.get("apiserver.state.cache.feeder")


class KeySet:
    """The key names under one prefix, without values. Allocators use it to see which IPs and ports are taken."""

    def __init__(self, prefix: str) -> None:
        self.prefix = prefix
        self.names: set[str] = set()
        self.revision: Callable[[], int] = lambda: 0
        """Returns the revision up to which `names` is complete."""


class Listener(Protocol):
    """An observer, such as a recording, that is notified after the caches have been updated."""

    def changed(self, events: Sequence[pb.Event]) -> None:
        """Receive events for all keys, in etcd's order. A partly delivered revision may repeat after a reconnect."""

    def reloaded(self) -> None:
        """Handle a full reload of the caches, before which changes may have been missed."""


class Feeder:
    """Keeps all watch caches up to date from one etcd watch, for as long as `run` runs.
    Built-in caches are added before `run`, and those of CRDs while it runs.
    """

    def __init__(self, store: Store) -> None:
        self._store = store
        self._caches: dict[str, ResourceCache] = {}
        self._retention = Retention(lambda: (cache.history for cache in self._caches.values()))
        self._sets: dict[str, KeySet] = {}
        self._waiters: list[tuple[int, int, asyncio.Future[None]]] = []
        """A heap of (awaited revision, sequence number, future). The number breaks ties, as futures are unordered."""
        self._sequence = 0
        self._own: OrderedDict[tuple[str, int], Entry] = OrderedDict()
        """This server's writes by key and revision, kept so that their watch events need not be decoded."""
        self._own_bytes = 0
        self._loading: dict[str, list[pb.Event]] = {}
        """Events buffered by prefix while a new cache is listed, since the list's revision is known only later."""
        self._loads = 0
        """Incremented whenever the lists that `add_live` has in progress must start over."""
        self.bookmarks = 0
        """The number of progress notifications received from etcd."""
        self._dependable = False
        """True if progress notifications never overtake events. See `EtcdClient.dependable_progress`."""
        self._progress_asked = False
        """True while `_ask_progress` is scheduled. It reschedules itself as long as there are waiters."""
        self._known = 0
        """The highest revision that etcd has reported to `consistent`, which the watch is therefore due to reach."""
        self._behind_since = 0.0
        """When `revision` last increased or `_known` got ahead of it. A stall is measured from this time."""
        self._requests: WatchRequests | None = None
        """The request stream of the current watch, or None between watches."""
        self._stream: asyncio.Task[None] | None = None
        """The task of the current watch, which can be cancelled without ending `run`.

        `_given_up` or `_mending` gives the reason for a cancellation. If neither is set, the server is stopping.
        """
        self._given_up = False
        self._mending = False
        self.revision = 0
        """The revision up to which every change has been applied to the caches."""
        self.ready = asyncio.Event()
        self.listener: Listener | None = None

    def caches(self) -> Iterable[ResourceCache]:
        return self._caches.values()

    def add(self, cache: ResourceCache) -> None:
        """Register a cache. Call this before `run`, and use `add_live` afterwards."""
        self._caches[cache.prefix] = cache

    def add_set(self, keys: KeySet) -> None:
        self._sets[keys.prefix] = keys
        keys.revision = lambda: self.revision

    async def add_live(self, cache: ResourceCache) -> None:
        """Add a cache while the feeder is running, and return once it is loaded.

        An existing cache with the same prefix is fed until then and is then retired, so its watchers reconnect.
        """
        prefix = cache.prefix
        old = self._caches.get(prefix)
        try:
            while True:
                loads = self._loads
                self._loading[prefix] = []
                if old is None:
                    self._caches[prefix] = cache
                entries, revision = await self._read(prefix, cache)
                if loads == self._loads:
                    break
            cache.reset([entry for _, entry in entries], revision)
            for event in self._loading[prefix]:
                if event.kv.mod_revision > revision:
                    self._apply_to(cache, event)
            self._caches[prefix] = cache
        finally:
            self._loading.pop(prefix, None)
        if old is not None:
            old.retire()

    def remove(self, cache: ResourceCache) -> None:
        if self._caches.get(cache.prefix) is cache:
            del self._caches[cache.prefix]
        cache.reset((), self.revision)

    def wrote(self, key: str, entry: Entry) -> None:
        """Remember a write by this server, so that its watch event need not be decoded.

        Does nothing if the event arrived before etcd's response to the write.
        """
        if entry.revision <= self.revision:
            return
        self._own[key, entry.revision] = entry
        self._own_bytes += len(entry.raw)
        while len(self._own) > RECENT_WRITES or self._own_bytes > OWN_BYTES:
            self._own_bytes -= len(self._own.popitem(last=False)[1].raw)

    def _take_own(self, key: str, revision: int) -> Entry | None:
        entry = self._own.pop((key, revision), None)
        if entry is not None:
            self._own_bytes -= len(entry.raw)
        return entry

    async def consistent(self) -> int:
        """Wait until the caches hold every write made before this call, and return their revision."""
        revision = await self._store.revision()
        if revision > self._known:
            if self._known <= self.revision:
                self._behind_since = asyncio.get_running_loop().time()
            self._known = revision
        if not await self.wait_for(revision, 5.0):
            raise ApiError(
                {
                    "kind": "Status",
                    "apiVersion": "v1",
                    "metadata": {},
                    "status": "Failure",
                    "message": f"timed out waiting for the watch cache to reach revision {revision}; it is at "
                    f"{self.revision}",
                    "reason": "Timeout",
                    "details": {"retryAfterSeconds": 1},
                    "code": 504,
                }
            )
        return self.revision

    async def wait_for(self, revision: int, timeout_s: float) -> bool:
        """Wait until the caches reach `revision`, and return whether they did so within `timeout_s`."""
        if self.revision >= revision:
            return True
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._sequence += 1
        heapq.heappush(self._waiters, (revision, self._sequence, future))
        self._ask_progress_later()
        try:
            await asyncio.wait_for(future, timeout_s)
        except TimeoutError:
            return False
        return True

    @background.essential_callback
    def _ask_progress_later(self) -> None:
        """Schedule a progress request, since a revision that changed no registry key produces no event."""
        if not self._progress_asked:
            self._progress_asked = True
            asyncio.get_running_loop().call_later(PROGRESS_AFTER_S, self._ask_progress)

    def _ask_progress(self) -> None:
        while self._waiters and self._waiters[0][2].done():
            heapq.heappop(self._waiters)
        if not self._waiters:
            self._progress_asked = False
            return
        now = asyncio.get_running_loop().time()
        # Compare with `_known`: a client may wait for a revision that does not exist, and that is not a stall.
        if self._known > self.revision and now - self._behind_since > STALLED_S:
            self._behind_since = now
            self._give_up()
        if self._requests is not None and self._dependable:
            self._requests.put(PROGRESS)
        elif not self._dependable:
            background.spawn(self._probe(), "progress probe")
        asyncio.get_running_loop().call_later(PROGRESS_EVERY_S, self._ask_progress)

    async def _probe(self) -> None:
        """Write a dummy key, whose event follows all earlier ones, when progress notifications are unreliable."""
        request = pb.TxnRequest()
        put = request.success.add().request_put
        put.key, put.value = (ROOT + "argosy.progress").encode(), b"1"
        with contextlib.suppress(ApiError):
            await self._store.client.txn(request)

    async def run(self) -> None:
        """Load the caches and keep them up to date until cancelled."""
        while True:
            try:
                self._dependable = await self._store.client.dependable_progress()
                await self._load()
                await self._follow()
            except Compacted:
                log.warning("reloading all watch caches from etcd")
            except (ApiError, RpcError) as error:
                log.warning("cannot read from etcd", error=str(error))
                await asyncio.sleep(RETRY_S)

    async def _read(self, prefix: str, cache: ResourceCache | None = None) -> tuple[list[tuple[str, Entry]], int]:
        """List all objects under a prefix at one revision, page by page, and return them with that revision.

        If `cache` is given, all keys belong to it. Otherwise each key is routed by its prefix.
        """
        found: list[tuple[str, Entry]] = []
        revision = 0
        async for page in self._store.pages(prefix):
            revision = page.revision
            for key, why in page.unread.items():
                self._unread(key, why, cache)
            for item in page.items:
                routed = (cache, item.key[len(prefix) :]) if cache is not None else self._route(item.key)
                if routed is not None and isinstance(routed[0], ResourceCache):
                    entry = self._decode(routed[0], routed[1], item.key, item.value, item.revision)
                    if entry is not None:
                        found.append((item.key, entry))
                elif routed is not None:
                    found.append((item.key, Entry(routed[1], item.revision, {}, b"")))
        return found, revision

    async def _load(self) -> None:
        for cache in self._caches.values():
            cache.unread.clear()
        found, revision = await self._read(ROOT)
        self._loads += 1
        self._own.clear()
        self._own_bytes = 0
        by_prefix: dict[str, list[Entry]] = {prefix: [] for prefix in self._caches}
        names: dict[str, set[str]] = {prefix: set() for prefix in self._sets}
        for key, entry in found:
            routed = self._route(key)
            assert routed is not None
            if isinstance(routed[0], ResourceCache):
                by_prefix[routed[0].prefix].append(entry)
            else:
                names[routed[0].prefix].add(entry.key)
        for prefix, cache in self._caches.items():
            cache.reset(by_prefix.get(prefix, ()), revision)
        for prefix, keys in self._sets.items():
            keys.names = names.get(prefix, set())
        self._reached(revision)
        self.ready.set()
        if self.listener is not None:
            self.listener.reloaded()

    def _route(self, key: str) -> tuple[ResourceCache | KeySet, str] | None:
        """Return the cache or key set that an etcd key belongs to and the key within it, or None."""
        at = key.find("/", len(ROOT))
        for _ in range(2):  # The prefix is PLURAL/ or GROUP/PLURAL/.
            if at < 0:
                return None
            prefix = key[: at + 1]
            cache = self._caches.get(prefix)
            if cache is not None:
                return cache, key[at + 1 :]
            keys = self._sets.get(prefix)
            if keys is not None:
                return keys, key[at + 1 :]
            at = key.find("/", at + 1)
        return None

    def _unread(self, key: str, why: str, cache: ResourceCache | None = None) -> None:
        """Record that an object cannot be decrypted, so that readers get that error rather than NotFound."""
        routed = (cache, key[len(cache.prefix) :]) if cache is not None else self._route(key)
        if routed is not None and isinstance(routed[0], ResourceCache):
            log.error("cannot decrypt a stored object", key=key, error=why)
            routed[0].unread[routed[1]] = why

    def mend(self) -> None:
        """Reload everything if any object could not be decrypted. Call this when the encryption keys change."""
        if any(cache.unread for cache in self._caches.values()) and self._stream is not None:
            self._mending = True
            self._stream.cancel()

    def _decode(self, cache: ResourceCache, short: str, key: str, value: bytes, revision: int) -> Entry | None:
        try:
            return cache.decode(short, value, revision)
        except ValueError as error:
            log.error("skipping a stored object that cannot be decoded", key=key, error=error)
            return None

    async def _follow(self) -> None:
        """Apply changes after `revision`, restarting broken watches. Raises Compacted when a reload is needed."""
        clock, pause_s = asyncio.get_running_loop().time, 0.0
        while True:
            before, begun_s, self._given_up = self.revision, clock(), False
            self._stream = asyncio.create_task(self._follow_once())
            try:
                await self._stream
            except RpcError as error:
                log.warning("etcd watch failed; restarting it", revision=self.revision, error=str(error))
            except asyncio.CancelledError:
                if self._mending:
                    self._mending = False
                    raise Compacted("values can be decrypted now") from None
                if not self._given_up:
                    self._stream.cancel()
                    raise
                log.warning("etcd watch stalled; restarting it", revision=self.revision)
            if clock() - begun_s > STEADY_S:
                pause_s = 0.0  # Readers are waiting, and another etcd member is available immediately.
            else:
                pause_s = RETRY_S if self.revision > before else min(2 * max(pause_s, RETRY_S), MAX_RETRY_S)
            await asyncio.sleep(pause_s)

    async def _follow_once(self) -> None:
        requests = WatchRequests()
        requests.put(
            pb.WatchRequest(
                create_request=pb.WatchCreateRequest(
                    key=ROOT.encode(),
                    range_end=prefix_end(ROOT.encode()),
                    start_revision=self.revision + 1,
                    fragment=True,
                )
            )
        )
        self._requests = requests
        pulse = WatchKeepalive(lambda: requests.put(PROGRESS), self._give_up)
        try:
            async with contextlib.aclosing(self._store.client.watch(requests)) as responses:  # type: ignore[type-var]
                async for response in responses:
                    pulse.heard()
                    if response.compact_revision:
                        raise Compacted(str(response.compact_revision))
                    if response.canceled:
                        log.warning("etcd cancelled the watch", reason=response.cancel_reason)
                        return
                    await self._store.prepare(event.kv for event in response.events)
                    self._take(response)
                    pulse.listens()
        finally:
            pulse.stop()
            self._requests = None

    def _give_up(self) -> None:
        """Cancel the current watch, so that it is restarted on another endpoint."""
        if self._stream is not None and self._stream.cancel():
            self._given_up = True

    def _take(self, response: pb.WatchResponse) -> None:
        if response.created:
            return
        if not response.events:
            self.bookmarks += 1
            if self._dependable:
                self._reached(response.header.revision)
            return
        for event in response.events:
            routed = self._route(event.kv.key.decode())
            if routed is None:
                continue
            owner, short = routed
            if isinstance(owner, KeySet):
                if event.type == pb.Event.DELETE:
                    owner.names.discard(short)
                else:
                    owner.names.add(short)
            elif owner.prefix in self._loading:
                waiting = self._loading[owner.prefix]
                waiting.append(event)
                if len(waiting) > MAX_BUFFERED_CHANGES:
                    waiting.clear()
                    self._loads += 1
                if owner.ready:
                    self._apply_to(owner, event)
            else:
                self._apply_to(owner, event)
        # If the response is a fragment, more events of its last revision may follow.
        self._reached(response.events[-1].kv.mod_revision - response.fragment)
        if self.listener is not None:
            self.listener.changed(response.events)

    def _apply_to(self, cache: ResourceCache, event: pb.Event) -> None:
        key = event.kv.key.decode()
        short = key[len(cache.prefix) :]
        revision = event.kv.mod_revision
        cache.unread.pop(short, None)
        if event.type == pb.Event.DELETE:
            self._store.forget(key)
            self._change(cache, short, None, revision)
            return
        entry = self._take_own(key, revision)
        if entry is None:
            try:
                stored = self._store.stored(event.kv)
            except ValueError as error:
                self._unread(key, str(error), cache)
                cache.miss(revision)
                return
            entry = self._decode(cache, short, key, stored.value, revision)
        if entry is not None:
            self._change(cache, short, entry, revision)

    def _change(self, cache: ResourceCache, key: str, entry: Entry | None, revision: int) -> None:
        before = cache.history.size_bytes
        cache.apply(key, entry, revision)
        self._retention.grew(cache.history.size_bytes - before)

    def _reached(self, revision: int) -> None:
        if revision <= self.revision:
            return
        self.revision = revision
        self._behind_since = asyncio.get_running_loop().time()
        self._retention.reached(revision, self._behind_since)
        while self._waiters and self._waiters[0][0] <= revision:
            future = heapq.heappop(self._waiters)[2]
            if not future.done():
                future.set_result(None)
