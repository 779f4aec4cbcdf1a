"""Reads how much memory, how many descriptors, threads and connections, and how much of their volumes pods use."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Iterator
from typing import Final

from argosy._base.tasks import background
from argosy._diagnosis.pod_facts import PodFacts
from argosy._diagnosis.traffic.timelines import name_workload
from argosy._faults.engine.application.observer import NODE_TIMEOUT_S
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.judges.growth import CALM_S, Gauge, Reading, Resource, Series
from argosy._kube.objects import conditions, meta, quantity, storage
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.kinds.corrupt import VolumeRoot, list_files
from argosy.deploy.faults.pods.volume_files import find_volumes
from argosy.deploy.nodes import disks
from argosy.deploy.spec.layout import Layout

PERIOD_S: Final = 2.0
FAULT_PERIOD_S: Final = 4.0
"""Most of a check's time is that of its faults, which need fewer readings."""
WATCH_PERIOD_S: Final = 0.7
MAX_FILES: Final = 20_000
"""A volume with more files costs too much to add up again and again."""


@contextlib.asynccontextmanager
async def collect_gauges(bench: Bench) -> AsyncIterator[list[Series]]:
    """Fill a list, when a block ends, with the readings since shortly before it began."""
    since_s, series = bench.now() - CALM_S, list[Series]()
    try:
        yield series
    finally:
        series += (each for each in bench.usage.list_series(since_s) if each.gauge.workload in bench.topology.clients)


def start_gauges(bench: Bench, stack: contextlib.AsyncExitStack) -> None:
    """Fill the bench's usage log until `stack` closes."""
    stack.push_async_callback(background.cancel_and_wait, background.spawn(_Reader(bench).watch(), "gauges"))


class _Reader:
    def __init__(self, bench: Bench) -> None:
        self._bench, self._log = bench, bench.usage
        self._volumes: dict[str, dict[Gauge, tuple[str, VolumeRoot]]] = {}
        """By the UID of each pod that has been ready, its volumes' gauges with their nodes and directories."""

    async def watch(self) -> None:
        bench, read_s = self._bench, 0.0
        while True:
            await asyncio.sleep(WATCH_PERIOD_S if self._log.is_watching else PERIOD_S / 2)
            period_s = PERIOD_S if self._log.is_calm(bench.now(), bench.now()) else FAULT_PERIOD_S
            if self._log.is_watching or bench.now() >= read_s + period_s:
                read_s = bench.now()
                await asyncio.gather(*map(self._read, self._list_pods()))

    def _list_pods(self) -> list[JsonObject]:
        """Return the pods that have come through their start, and that a node can tell about."""
        bench, clients = self._bench, self._bench.topology.clients
        # The roles are known only after the baseline, which is the longest time without faults.
        pods = bench.observer.list_pods(clients) if clients else bench.application.pods()
        self._volumes = {uid: self._volumes[uid] for uid in map(meta.uid, pods) if uid in self._volumes}
        lasting = (each for each in pods if meta.spec(each).get("restartPolicy", "Always") == "Always")
        return [each for each in lasting if meta.uid(each) in self._volumes or conditions.is_true(each, "Ready")]

    async def _read(self, pod: JsonObject) -> None:
        with contextlib.suppress(ApiError, TimeoutError):  # A gap in the readings claims nothing.
            async with asyncio.timeout(NODE_TIMEOUT_S):
                facts = (await self._bench.observer.read_facts([pod])).get(meta.name(pod)) or PodFacts()
                self._log.asked.add(name_workload(pod))
                for gauge, reading in list_readings(pod, facts, self._bench.now()):
                    self._log.add(gauge, reading)
                await self._read_volumes(pod)

    async def _read_volumes(self, pod: JsonObject) -> None:
        """Add up the files of a pod's volumes, because a kubelet's own figures are up to a minute old."""
        if (volumes := self._volumes.get(meta.uid(pod))) is None:
            self._volumes[meta.uid(pod)] = volumes = await self._find_volumes(pod)
        for gauge, (node, root) in list(volumes.items()):
            try:
                directory = disks.node_data_dir(Layout(self._bench.settings.cluster), node)
                files = await asyncio.to_thread(list_files, directory, [root])
            except PermissionError:
                self._log.unread[gauge.workload, gauge.name] = "this user may not read its files"
                continue
            except OSError:  # A file or the pod has just gone.
                continue
            self._log.add(gauge, Reading(self._bench.now(), sum(each.size_bytes for each in files)))
            if len(files) > MAX_FILES:
                del volumes[gauge]
                self._log.unread[gauge.workload, gauge.name] = f"it has more than {MAX_FILES:,} files"

    async def _find_volumes(self, pod: JsonObject) -> dict[Gauge, tuple[str, VolumeRoot]]:
        client, workload = self._bench.application.owners.client, name_workload(pod)
        mounts = {
            each["mountPath"].rstrip("/"): each["name"]
            for one in meta.spec(pod)["containers"]
            for each in one.get("volumeMounts") or ()
            if not each.get("readOnly")
        }
        volumes = {
            each["name"]: each
            for each in storage.used_volumes(pod)
            if each["name"] in mounts.values()
            and (each.get("emptyDir") is not None or storage.pod_pvc_name(pod, each))
        }
        found = {}
        with contextlib.suppress(FaultError):  # It has none on its node's disk.
            node, roots = await find_volumes(client, meta.name(pod), meta.namespace(pod)) if volumes else ("", [])
            for root in (each for each in roots if each.directory and mounts.get(each.mount_path) in volumes):
                name = mounts[root.mount_path]
                limit = quantity.parse_value(await self._find_limit(pod, volumes[name]) or "0")
                found[Gauge(workload, meta.name(pod), Resource.VOLUME, name, limit, root.mount_path)] = node, root
        for name in volumes.keys() - {each.name for each in found}:
            self._log.unread[workload, name] = "only local-path PVCs and emptyDirs on disk can be read"
        return found

    async def _find_limit(self, pod: JsonObject, volume: JsonObject) -> object:
        if claim := storage.pod_pvc_name(pod, volume):
            claims = self._bench.application.owners.client.resource("", "v1", "persistentvolumeclaims")
            status = meta.status(await claims.get(claim, namespace=meta.namespace(pod)))
            return (status.get("capacity") or {}).get("storage")
        own = (_read_limit(each, "ephemeral-storage") for each in meta.spec(pod)["containers"])
        return volume["emptyDir"].get("sizeLimit") or next(filter(None, own), None)


def _read_limit(container: JsonObject, resource: str) -> object:
    return ((container.get("resources") or {}).get("limits") or {}).get(resource)


def list_readings(pod: JsonObject, facts: PodFacts, now_s: float) -> Iterator[tuple[Gauge, Reading]]:
    """Yield what a node's facts say about each of a pod's running containers."""
    for spec in (*meta.spec(pod)["containers"], *(meta.spec(pod).get("initContainers") or ())):
        if (usage := facts.usage.get(name := spec["name"])) is None:
            continue
        memory_limit = quantity.parse_value(_read_limit(spec, "memory") or "0")
        values = {
            # The working set also counts the cache of log files, which the kernel can drop.
            Resource.MEMORY: (memory_limit, Reading(now_s, usage.anonymous_bytes, usage.mapped_bytes)),
            Resource.DESCRIPTORS: (usage.descriptor_limit, Reading(now_s, usage.descriptors)),
            Resource.THREADS: (0, Reading(now_s, usage.threads)),
        }
        if "sockets" not in facts.lacking:
            count = sum(each.count for each in facts.open_connections if each.container == name)
            values[Resource.CONNECTIONS] = usage.descriptor_limit, Reading(now_s, count)
        for kind, (limit, reading) in values.items():
            yield Gauge(name_workload(pod), meta.name(pod), kind, name, limit, usage.run), reading
