"""Calls DRA drivers to prepare and unprepare the devices of pods' ResourceClaims (upstream: pkg/kubelet/cm/dra).

A claim is prepared for its first pod on this node and unprepared after its last. The prepared state is not persisted:
after a restart, drivers are called again for a new sandbox, because the machine may have lost what they set up.
"""

from __future__ import annotations

import asyncio
import contextlib
import weakref
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from dataclasses import replace

from argosy.client import Client
from argosy.host import Clock
from argosy.node_agent.dra.checkpoint import Checkpoint, Record
from argosy.node_agent.dra.drivers import PLUGIN_TYPE, Drivers
from argosy.node_agent.dra.health import DeviceHealth
from argosy.node_agent.plugins.registry import PluginRegistry
from argosy.node_agent.pod.claim_interface import ClaimError, Claims, PreparedClaim, PreparedDevice
from argosy.node_agent.pod.images.pull_records import Store
from argosy.node_agent.runtime.agent_metrics import AgentMetrics
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.scheduling.devices import claims


class DraManager(Claims):
    def __init__(
        self,
        node_name: str,
        client: Client,
        clock: Clock,
        plugins: PluginRegistry,
        store: Store,
        metrics: AgentMetrics,
        wake: Callable[[str], None],
    ) -> None:
        """Create the manager. `wake` triggers a sync of the pod with the given UID."""
        self._claims, self._clock, self._metrics, self._wake = client.resourceclaims, clock, metrics, wake
        self._checkpoint = Checkpoint(store)
        self._prepared: set[str] = set()
        """The keys of the prepared claims."""
        self._waiting: set[str] = set()
        """The UIDs of pods whose last attempt failed."""
        self._locks: weakref.WeakValueDictionary[str, asyncio.Lock] = weakref.WeakValueDictionary()
        self._health = DeviceHealth(self._health_changed)
        self.drivers = Drivers(
            node_name,
            plugins.network,
            client.resourceslices,
            store,
            clock,
            metrics.dra_calls,
            health=self._health,
            came=self._driver_came,
        )
        plugins.handle(PLUGIN_TYPE, lambda: self.drivers)
        metrics.claims_in_use = self._in_use

    async def prepare(self, pod: JsonObject) -> None:
        if not claims.has_claims(pod):
            return
        with self._attempt(meta.uid(pod), "Prepare"):
            wanted = await self._fetch(pod)
            for driver in {driver for record in wanted for driver in record.drivers}:
                self.drivers.get(driver)  # Never checkpoint a claim that no driver could unprepare.
            async with self._holding(wanted):
                records = [self._note(record, meta.uid(pod)) for record in wanted]
                await self._prepare([record for record in records if record.key not in self._prepared])

    async def _fetch(self, pod: JsonObject) -> list[Record]:
        """Fetch the pod's claims. Raises ClaimError if one is missing or the pod may not use it."""
        wanted = list(claims.entries(pod))
        if name := claims.extended_claim(pod):
            wanted.append(claims.Entry("", name))
        records: dict[str, Record] = {}
        for entry in wanted:
            if entry.claim is None:
                raise ClaimError(claims.not_created(pod))
            try:
                claim = await self._claims.get(entry.claim, namespace=meta.namespace(pod))
            except ApiError as error:
                raise ClaimError(f"fetch ResourceClaim {entry.claim}: {error.message}") from None
            if complaint := claims.not_owned(pod, entry, claim):
                raise ClaimError(complaint)
            if not claims.is_reserved_for(claim, pod):
                who, what = f"{meta.name(pod)} ({meta.uid(pod)})", f"{entry.claim} ({meta.uid(claim)})"
                raise ClaimError(f"pod {who} is not allowed to use ResourceClaim {what}")
            drivers = sorted({result["driver"] for result in claims.results(claims.allocation(claim))})
            records[entry.claim] = Record(meta.namespace(pod), entry.claim, meta.uid(claim), drivers)
        return list(records.values())

    def _note(self, wanted: Record, pod_uid: str) -> Record:
        """Add the pod to the claim's checkpoint. Raises ClaimError on a UID conflict or a failed write."""
        record = self._checkpoint.records.get(wanted.key, wanted)
        if record.uid != wanted.uid:
            old = f"old ResourceClaim with same name {record.name} and different UID {record.uid}"
            raise ClaimError(f"{old} still exists (previous pod force-deleted?!)")
        if pod_uid not in record.pod_uids:
            record = replace(record, pod_uids=[*record.pod_uids, pod_uid])
            self._checkpoint.keep(record)
        return record

    async def _prepare(self, records: Sequence[Record]) -> None:
        devices: dict[str, list[PreparedDevice]] = {record.uid: [] for record in records}
        for driver, own in _by_driver(records):
            for uid, listed in (await self.drivers.get(driver).prepare(own)).items():
                devices[uid] += listed
        for record in records:
            self._checkpoint.keep(replace(record, devices=devices[record.uid]))
            self._prepared.add(record.key)

    async def unprepare(self, pod_uid: str) -> None:
        self._waiting.discard(pod_uid)
        if not self.holds(pod_uid):
            return
        with self._attempt(pod_uid, "Unprepare"):
            async with self._holding(self._checkpoint.of_pod(pod_uid)):
                records = self._checkpoint.of_pod(pod_uid)
                last = [record for record in records if record.pod_uids == [pod_uid]]
                self._prepared.difference_update(record.key for record in last)
                for driver, own in _by_driver(last):
                    await self.drivers.get(driver).unprepare(own)
                for record in records:
                    self._checkpoint.keep(
                        replace(record, pod_uids=[uid for uid in record.pod_uids if uid != pod_uid])
                    )

    @contextlib.asynccontextmanager
    async def _holding(self, records: Iterable[Record]) -> AsyncIterator[None]:
        """Lock the claims, so that no pod joins one that is being unprepared."""
        async with contextlib.AsyncExitStack() as stack:
            for key in sorted(record.key for record in records):
                await stack.enter_async_context(self._locks.setdefault(key, asyncio.Lock()))
            yield

    @contextlib.contextmanager
    def _attempt(self, pod_uid: str, verb: str) -> Iterator[None]:
        begun_s, failed = self._clock.monotonic(), "false"
        try:
            yield
            self._waiting.discard(pod_uid)
        except ClaimError as error:
            failed = "true"
            self._waiting.add(pod_uid)
            raise ClaimError(f"{verb.lower()} dynamic resources: {error}") from None
        finally:
            self._metrics.dra_operations.observe(self._clock.monotonic() - begun_s, failed, f"{verb}Resources")

    def _driver_came(self) -> None:
        for uid in self._waiting:
            self._wake(uid)

    def holds(self, pod_uid: str) -> bool:
        return bool(self._checkpoint.of_pod(pod_uid))

    def pod_uids(self) -> list[str]:
        return list({uid: None for record in self._checkpoint.records.values() for uid in record.pod_uids})

    def _in_use(self) -> Counter[tuple[str]]:
        records = self._checkpoint.records.values()
        return Counter((driver,) for record in records for driver in ("<any>", *record.drivers))

    # Containers' devices

    def of_container(self, pod: JsonObject, container: JsonObject) -> Sequence[PreparedClaim]:
        requests: dict[str, list[str]] = {}
        for _, name, request in _uses(pod, container):
            requests.setdefault(name, []).append(request)
        space = meta.namespace(pod)
        return [
            PreparedClaim(name, space, _devices(record, own))
            for name, own in requests.items()
            if (record := self._record(pod, name)) is not None
        ]

    def cdi_devices(self, pod: JsonObject, container: JsonObject) -> list[str]:
        for _, name, _ in _uses(pod, container):
            if self._record(pod, name) is None:
                raise ClaimError(f"ResourceClaim {name} is not prepared on this node")
        devices = [device for claim in self.of_container(pod, container) for device in claim.devices]
        return list(dict.fromkeys(name for device in devices for name in device.cdi_ids))

    def add_health(self, pod: JsonObject, status: JsonObject) -> None:
        if not meta.spec(pod).get("resourceClaims"):
            return
        containers = {container["name"]: container for container in meta.spec(pod).get("containers") or ()}
        for own in status.get("containerStatuses") or ():
            listed = []
            for entry, name, request in _uses(pod, containers[own["name"]]):
                record = self._record(pod, name) if entry else None
                found = map(self._health.status, _devices(record, [request])) if record else ()
                if resources := list({item["resourceID"]: item for item in found}.values()):
                    listed.append({"name": f"claim:{entry}/{request}".rstrip("/"), "resources": resources})
            if listed:
                own["allocatedResourcesStatus"] = [*own.get("allocatedResourcesStatus", ()), *listed]

    def _record(self, pod: JsonObject, name: str) -> Record | None:
        record = self._checkpoint.records.get(f"{meta.namespace(pod)}/{name}")
        return record if record is not None and meta.uid(pod) in record.pod_uids else None

    def _health_changed(self, changed: tuple[str, str, str]) -> None:
        for record in self._checkpoint.records.values():
            if any((device.driver, device.pool, device.device) == changed for device in record.devices):
                for uid in record.pod_uids:
                    self._wake(uid)


def _by_driver(records: Sequence[Record]) -> Iterator[tuple[str, list[Record]]]:
    for driver in sorted({driver for record in records for driver in record.drivers}):
        yield driver, [record for record in records if driver in record.drivers]


def _uses(pod: JsonObject, container: JsonObject) -> Iterator[tuple[str, str, str]]:
    """Yield (name in the pod spec, claim name, request) for each claim that the container uses.

    The first is empty for extended resources. An empty request means all requests.
    """
    if not claims.has_claims(pod):
        return
    names = {entry.name: entry.claim for entry in claims.entries(pod)}
    for use in (container.get("resources") or {}).get("claims") or ():
        if name := names.get(use["name"]):
            yield use["name"], name, use.get("request") or ""
    for mapping in claims.extended_mappings(pod):
        if mapping["containerName"] == container["name"]:
            yield "", claims.extended_claim(pod), mapping["requestName"]


def _devices(record: Record, requests: Sequence[str]) -> list[PreparedDevice]:
    bases = {request.partition("/")[0] for request in requests}
    return [device for device in record.devices if "" in bases or not device.requests or bases & set(device.requests)]
