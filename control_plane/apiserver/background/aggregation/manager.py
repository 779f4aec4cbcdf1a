"""Keep the availability and discovery data of aggregated APIs up to date while the API server runs.

Every API server does this independently, because each has its own network path and its own copy of the discovery
documents. They all write the same Available condition unless their views of the network differ.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from argosy import logs, work_queue
from argosy.control_plane.apiserver.background import own_writes
from argosy.control_plane.apiserver.background.aggregation import progress, registration
from argosy.control_plane.apiserver.background.aggregation.api_services import (
    GROUP,
    PLURAL,
    ApiServices,
    Remote,
    remote_of,
)
from argosy.control_plane.apiserver.background.aggregation.availability import Availability, Verdict, same
from argosy.control_plane.apiserver.background.aggregation.connector import Connector, Opener
from argosy.control_plane.apiserver.background.aggregation.progress import Progress
from argosy.control_plane.apiserver.background.aggregation.remote_documents import RemoteDocuments, Unusable
from argosy.control_plane.apiserver.background.aggregation.stand_ins import stand_ins
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.pipeline.pipeline import Pipeline
from argosy.control_plane.apiserver.state.cache.events import CachedEvent, EventType
from argosy.control_plane.apiserver.state.cache.resource_cache import ALL, ResourceCache
from argosy.control_plane.apiserver.state.cache.watcher import Watcher
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.control_plane.apiserver.state.service_endpoints import ServiceEndpoints
from argosy.daemon.exposition import Lines, family
from argosy.host import Clock
from argosy.kinds.extensions.api_service import AVAILABLE, LOCAL_MESSAGE, LOCAL_REASON
from argosy.objects import conditions, meta
from argosy.objects.endpoint_slice import SERVICE_LABEL
from argosy.objects.errors import ApiError
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject
from argosy.tasks import background
from argosy.work_queue import WorkQueue, run_workers

WORKERS: Final = 4
RETRY_FIRST_S: Final = 0.25
REGISTER_EVERY_S: Final = 1.0
DISCOVER_EVERY_S: Final = 60.0
QUEUE: Final = "RemoteAvailabilityController"
LOCAL: Final = Verdict(True, LOCAL_REASON, LOCAL_MESSAGE)
log = logs.get("apiserver.background.aggregation.manager")


@dataclass(frozen=True)
class Aggregation:
    """The components of the aggregation layer, shared with the code that routes requests."""

    services: ApiServices
    connector: Connector
    documents: RemoteDocuments
    availability: Availability
    progress: Progress
    stand_ins: Mapping[str, Remote]
    queue: WorkQueue
    """The names of the APIServices to reconcile."""
    losses: dict[tuple[str, str], int] = field(default_factory=dict)
    """How often each APIService became unavailable, by name and reason."""

    @staticmethod
    def make(
        config: Config, resources: Resources, http: Opener, endpoints: ServiceEndpoints, clock: Clock
    ) -> Aggregation:
        services = ApiServices(resources)
        connector = Connector(http, endpoints, config.proxy_client_certificate, config.proxy_client_key)
        documents = RemoteDocuments(services, connector)
        availability = Availability(resources, endpoints, connector)
        queue = WorkQueue(max_s=config.apiservice_resync_s, clock=clock)
        return Aggregation(services, connector, documents, availability, Progress(), stand_ins(config), queue)

    def families(self) -> Iterator[Lines]:
        """Yield the aggregation metrics under upstream's names (kube-aggregator `pkg/controllers/status`)."""
        yield from work_queue.families({QUEUE: self.queue})
        about = "Counter of APIServices which are marked as unavailable broken down by APIService name and reason."
        yield family("counter", "aggregator_unavailable_apiservice_total", about, self.losses, ("name", "reason"))


class AggregationManager:
    """The controller that registers and reconciles APIServices. `run` continues until it is cancelled."""

    def __init__(self, aggregation: Aggregation, pipeline: Pipeline, config: Config, clock: Clock) -> None:
        self._parts = aggregation
        self._pipeline = pipeline
        self._config = config
        self._clock = clock
        self._queue = aggregation.queue
        self._failures: dict[str, int] = {}
        self._discovered: dict[str, float] = {}
        self._served = pipeline.context.resources.require(GROUP, PLURAL)
        self._resources = pipeline.context.resources

    async def run(self) -> None:
        tasks = [
            background.spawn(self._register(), "APIService registration"),
            background.spawn(self._watch(self._served.cache), "APIService watch"),
            background.spawn(self._watch(self._resources.require("", "services").cache), "Service watch"),
            background.spawn(
                self._watch(self._resources.require("discovery.k8s.io", "endpointslices").cache),
                "EndpointSlice watch",
            ),
            background.spawn(
                run_workers(self._queue, self.reconcile, count=WORKERS, name="apiservices"), "APIService workers"
            ),
        ]
        self._parts.progress.complete(*progress.CONTROLLERS)
        try:
            await asyncio.gather(*tasks)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _register(self) -> None:
        """Register the local APIServices at startup, whenever the served versions change, and at every resync."""
        seen: object = None
        done_at = self._clock.monotonic()
        while True:
            groups, now = self._resources.groups(), self._clock.monotonic()
            if groups != seen or now - done_at >= self._config.apiservice_resync_s:
                try:
                    if seen is None:
                        await registration.publish(self._pipeline, self._config)
                        self._parts.progress.complete(progress.TRUST)
                    await registration.register(self._pipeline, starting=seen is None)
                    if seen is None:
                        self._parts.progress.complete(progress.REGISTRATION)
                        self._parts.progress.await_all(progress.AVAILABILITY, registration.names(self._resources))
                        self._parts.progress.await_all(progress.DISCOVERY, self._remote_names())
                    seen, done_at = groups, now
                except (ApiError, OSError, ValueError) as error:
                    log.warning("cannot register the local APIServices yet; retrying", error=error)
            await asyncio.sleep(REGISTER_EVERY_S)

    def _remote_names(self) -> list[str]:
        return [remote.name for remote in self._parts.services.remotes.values()]

    async def _watch(self, cache: ResourceCache) -> None:
        """Watch a cache and enqueue the APIServices that each change affects."""
        while True:
            watcher = Watcher(None)
            cache.watch(watcher, (ALL, ""), None)
            try:
                for name in (*self._parts.stand_ins, *(entry.key for entry in self._served.cache.entries())):
                    self._queue.add(name)
                while not watcher.closed:
                    for item in await watcher.next(self._config.apiservice_resync_s):
                        self._concerns(cache, item)
            finally:
                cache.unwatch(watcher)

    def _concerns(self, cache: ResourceCache, item: CachedEvent) -> None:
        obj = item.entry.obj
        if cache is self._served.cache:
            # Status changes come from this or another API server and need no new check.
            old = item.change.old if item.change is not None else None
            if item.type is not EventType.MODIFIED or old is None or meta.spec(old.obj) != meta.spec(obj):
                self._parts.documents.stale(meta.name(obj))
                self._queue.add(meta.name(obj))
            return
        name = meta.name(obj) if obj["kind"] == "Service" else meta.labels(obj).get(SERVICE_LABEL, "")
        for remote in (*self._parts.services.remotes.values(), *self._parts.stand_ins.values()):
            if (remote.namespace, remote.service) == (meta.namespace(obj), name):
                self._queue.add(remote.name)

    async def reconcile(self, name: str) -> float | None:
        """Check an APIService, update its status and fetch its documents. Return the requeue delay, if any.

        Raises ApiError if the status cannot be written.
        """
        again_s = await self._reconcile(name)
        self._parts.progress.settle(name)
        return again_s

    async def _reconcile(self, name: str) -> float | None:
        entry = self._served.cache.get(name)
        if entry is None:
            return await self._stand_in(name)
        remote = remote_of(entry.obj)
        if remote is None:
            self._parts.documents.forget(name)
            condition = conditions.get(entry.obj, AVAILABLE)
            if condition is None or condition.get("reason") != LOCAL_REASON:
                await self._say(entry.obj, LOCAL)
            return None
        verdict = await self._parts.availability.check(remote)
        await self._say(entry.obj, verdict)
        return await self._follow(remote, verdict)

    async def _stand_in(self, name: str) -> float | None:
        """Reconcile a name without an APIService: use the built-in fallback if there is one, or drop its state."""
        remote = self._parts.stand_ins.get(name)
        if remote is None or self._parts.availability.routes(remote) is not None:
            self._failures.pop(name, None)
            self._discovered.pop(name, None)
            for key in [key for key in self._parts.losses if key[0] == name]:
                del self._parts.losses[key]
            self._parts.services.step_back(name)
            self._parts.documents.forget(name)
            return None
        verdict = await self._parts.availability.check(remote)
        self._parts.services.stand_in(replace(remote, available=verdict.available))
        return await self._follow(remote, verdict)

    async def _follow(self, remote: Remote, verdict: Verdict) -> float:
        """Refresh the server's documents if it is available, and return the seconds until the next check."""
        name = remote.name
        if not verdict.available:
            self._parts.documents.stale(name)
            failures = self._failures[name] = min(self._failures.get(name, 0) + 1, 10)
            return min(RETRY_FIRST_S * 2.0**failures, self._config.apiservice_resync_s)
        self._failures.pop(name, None)
        await self._discover(remote)
        return self._config.apiservice_resync_s

    async def _discover(self, remote: Remote) -> None:
        """Fetch the server's documents unless a recent copy is still fresh."""
        now = self._clock.monotonic()
        young = now - self._discovered.get(remote.name, float("-inf")) < DISCOVER_EVERY_S
        if young and self._parts.documents.document(remote).fresh:
            return
        try:
            await self._parts.documents.refresh(remote)
            self._discovered[remote.name] = now
        except Unusable as error:
            log.warning("discovery of an aggregated API failed", name=remote.name, error=error)

    async def _say(self, obj: JsonObject, verdict: Verdict) -> None:
        old = conditions.get(obj, AVAILABLE)
        if same(old, verdict):
            return
        if conditions.is_true(obj, AVAILABLE) and not verdict.available:
            key = (meta.name(obj), verdict.reason)
            self._parts.losses[key] = self._parts.losses.get(key, 0) + 1
        condition = conditions.make(
            AVAILABLE, verdict.available, rfc3339(self._clock.now()), verdict.reason, verdict.message
        )
        status = meta.status(obj)
        listed = conditions.with_condition(status.get("conditions") or (), condition)
        new = {**obj, "status": {**status, "conditions": listed}}
        log.info(
            "APIService availability changed", name=meta.name(obj), available=verdict.available, why=verdict.reason
        )
        await own_writes.update_if_unchanged(self._pipeline, self._served, new, "status", own_writes.MANAGER)
