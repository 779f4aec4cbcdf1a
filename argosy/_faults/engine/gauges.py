"""Reads how much of their memory and volumes the application's pods use."""

import asyncio
import contextlib
import json
from collections import defaultdict, deque
from collections.abc import AsyncIterator, Iterator, Sequence
from functools import partial
from typing import Final

from argosy._base.tasks import background
from argosy._diagnosis.traffic.timelines import name_workload
from argosy._faults.engine.application.groups import list_statuses, node_of
from argosy._faults.engine.application.observer import NODE_TIMEOUT_S
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.judges.growth import Gauge, Reading, Series
from argosy._kube.objects import meta, quantity, storage
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.kinds.corrupt import list_files
from argosy.deploy.faults.pods.volume_files import find_volumes
from argosy.deploy.nodes import disks
from argosy.deploy.spec.layout import Layout

PERIOD_S: Final = 1.5
MAX_READINGS: Final = 2000


@contextlib.asynccontextmanager
async def watch_gauges(bench: Bench) -> AsyncIterator[list[Series]]:
    """Read the gauges during a block. The list is filled when the block ends."""
    reader, series = _Reader(bench), list[Series]()
    task = background.spawn(reader.watch(), "gauges")
    try:
        yield series
    finally:
        await background.cancel_and_wait(task)
        series += (Series(gauge, list(readings)) for gauge, readings in reader.readings.items())


class _Reader:
    def __init__(self, bench: Bench) -> None:
        self._bench = bench
        self.readings = defaultdict[Gauge, deque[Reading]](lambda: deque(maxlen=MAX_READINGS))

    async def watch(self) -> None:
        while True:
            pods = self._bench.observer.list_pods(self._bench.topology.clients)
            for read in (partial(self._read_memory, pods), *(partial(self._read_volumes, pod) for pod in pods)):
                with contextlib.suppress(ApiError, FaultError, OSError):  # A gap in the readings claims nothing.
                    await asyncio.wait_for(read(), NODE_TIMEOUT_S)
            await asyncio.sleep(PERIOD_S)

    async def _read_memory(self, pods: Sequence[JsonObject]) -> None:
        gauges = {(meta.uid(pod), each.name): each for pod in pods for each in _list_memory_gauges(pod)}
        for node in {node_of(pod) for pod in pods if any(_list_memory_gauges(pod))} - {""}:
            path = f"/api/v1/nodes/{node}/proxy/stats/summary"
            response = await self._bench.application.owners.client.request(
                "GET", path, params={"only_cpu_and_memory": "true"}
            )
            response.raise_for_status()
            for pod in json.loads(response.body).get("pods") or ():
                for container in pod.get("containers") or ():
                    gauge = gauges.get((pod["podRef"]["uid"], container["name"]))
                    # The working set also counts the cache of log files, which the kernel can drop.
                    if gauge and (used := (container.get("memory") or {}).get("rssBytes")):
                        self.readings[gauge].append(Reading(self._bench.now(), used))

    async def _read_volumes(self, pod: JsonObject) -> None:
        """Add up the files of a pod's volumes, because a kubelet's own figures are up to a minute old."""
        client = self._bench.application.owners.client
        limits = {
            each["name"]: limit for each in storage.used_volumes(pod) if (limit := await self._find_limit(pod, each))
        }
        if not limits:
            return
        node, roots = await find_volumes(client, meta.name(pod), meta.namespace(pod))
        mounts = {
            each["mountPath"].rstrip("/"): each["name"]
            for one in meta.spec(pod)["containers"]
            for each in one.get("volumeMounts") or ()
        }
        directory = disks.node_data_dir(Layout(self._bench.settings.cluster), node)
        for root in (each for each in roots if each.directory and mounts.get(each.mount_path) in limits):
            name, files = mounts[root.mount_path], await asyncio.to_thread(list_files, directory, [root])
            gauge = Gauge(
                name_workload(pod),
                meta.name(pod),
                "volume",
                name,
                quantity.parse_value(limits[name]),
                root.mount_path,
            )
            self.readings[gauge].append(Reading(self._bench.now(), sum(each.size_bytes for each in files)))

    async def _find_limit(self, pod: JsonObject, volume: JsonObject) -> object:
        if claim := storage.pod_pvc_name(pod, volume):
            claims = self._bench.application.owners.client.resource("", "v1", "persistentvolumeclaims")
            return (meta.status(await claims.get(claim, namespace=meta.namespace(pod))).get("capacity") or {}).get(
                "storage"
            )
        if volume.get("emptyDir") is None:
            return None
        own = (_read_limit(each, "ephemeral-storage") for each in meta.spec(pod)["containers"])
        return volume["emptyDir"].get("sizeLimit") or next(filter(None, own), None)


def _read_limit(container: JsonObject, resource: str) -> object:
    return ((container.get("resources") or {}).get("limits") or {}).get(resource)


def _list_memory_gauges(pod: JsonObject) -> Iterator[Gauge]:
    runs = {each["name"]: each.get("containerID") or "" for each in list_statuses(pod)}
    for each in meta.spec(pod)["containers"]:
        if limit := _read_limit(each, "memory"):
            yield Gauge(
                name_workload(pod),
                meta.name(pod),
                "memory",
                each["name"],
                quantity.parse_value(limit),
                runs.get(each["name"], ""),
            )
