"""Renders the kubelet's `/stats/summary` and `/metrics/resource` from measured usage. It does no I/O.

The fields are those of k8s.io/kubelet `pkg/apis/stats/v1alpha1`. Values that are not measured are omitted.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from argosy.daemon.exposition import Lines, family, head
from argosy.node_agent.kubelet_api.usage import PodUsage, Traffic, Usages
from argosy.node_agent.machine.cgroups import NodeUsage
from argosy.node_agent.machine.group_usage import GroupUsage
from argosy.node_agent.pod.machine_interfaces import Space
from argosy.objects import meta
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject


@dataclass(frozen=True)
class VolumeSpace:
    name: str
    space: Space
    claim: str = ""


@dataclass(frozen=True)
class Storage:
    """The usage of the node's disks."""

    root: Space
    images: Space
    volumes: Mapping[str, Sequence[VolumeSpace]] = field(default_factory=dict)
    """The usage of volumes, by pod UID."""
    layers: Mapping[str, int] = field(default_factory=dict)
    """The bytes in writable layers, by container ID."""
    logs: Mapping[tuple[str, str], int] = field(default_factory=dict)
    """The bytes in logs, by pod UID and container name."""
    ephemeral: Mapping[str, int] = field(default_factory=dict)
    """Bytes of emptyDirs on disk, by pod uid."""


@dataclass(frozen=True)
class NodeIdentity:
    name: str
    memory_bytes: int
    started_at: float


def summary(facts: NodeIdentity, found: Usages, nano_cores: Mapping[str, int], storage: Storage) -> JsonObject:
    """Return the Summary document. `nano_cores` holds each cgroup's recent CPU usage rate."""
    time = rfc3339(found.at)
    node: JsonObject = {"nodeName": facts.name, "startTime": rfc3339(facts.started_at)}
    if found.node is not None:
        node |= _group(found.node, time, nano_cores.get(found.node_group))
        node["memory"]["availableBytes"] = max(0, facts.memory_bytes - found.node.working_set_bytes)
    node |= _network(found.interfaces, time)
    node["fs"] = _space(storage.root, time)
    node["runtime"] = {"imageFs": _space(storage.images, time), "containerFs": _space(storage.images, time)}
    return {"node": node, "pods": [_pod(pod, time, nano_cores, storage) for pod in found.pods]}


def _pod(found: PodUsage, time: str, nano_cores: Mapping[str, int], storage: Storage) -> JsonObject:
    pod, uid = found.pod, meta.uid(found.pod)
    containers, used = [], storage.ephemeral.get(uid, 0)
    for item in found.containers:
        layer, logs = storage.layers.get(item.id), storage.logs.get((uid, item.name), 0)
        used += (layer or 0) + logs
        containers.append(
            {
                "name": item.name,
                "startTime": rfc3339(item.started_at),
                **_group(item.usage, time, nano_cores.get(item.group)),
                "rootfs": _space(_part(storage.images, layer), time),
                "logs": _space(_part(storage.root, logs), time),
            }
        )
    result: JsonObject = {
        "podRef": {"name": meta.name(pod), "namespace": meta.namespace(pod), "uid": uid},
        "startTime": meta.status(pod).get("startTime"),
        "containers": containers,
        **_group(found.usage, time, nano_cores.get(found.group)),
        **_network(found.interfaces, time),
        "ephemeral-storage": _space(_part(storage.root, used), time),
    }
    volumes = [_volume(item, meta.namespace(pod), time) for item in storage.volumes.get(uid, ())]
    if volumes:
        result["volume"] = volumes
    return result


def _group(usage: GroupUsage, time: str, nano_cores: int | None) -> JsonObject:
    cpu = {"time": time, "usageCoreNanoSeconds": usage.cpu_ns}
    if nano_cores is not None:
        cpu["usageNanoCores"] = nano_cores
    memory = {
        "time": time,
        "usageBytes": usage.memory_bytes,
        "workingSetBytes": usage.working_set_bytes,
        "rssBytes": usage.rss_bytes,
        "pageFaults": usage.page_faults,
        "majorPageFaults": usage.major_page_faults,
    }
    if usage.limits is not None and usage.limits.memory_bytes:
        memory["availableBytes"] = max(0, usage.limits.memory_bytes - usage.working_set_bytes)
    found: JsonObject = {"cpu": cpu, "memory": memory}
    if usage.swap_bytes is not None:
        found["swap"] = {"time": time, "swapUsageBytes": usage.swap_bytes}
    return found


def _network(interfaces: Mapping[str, Traffic], time: str) -> JsonObject:
    """Return the network stats. The first interface is the default one, like upstream's `eth0`."""
    rows = [
        {
            "name": name,
            "rxBytes": item.received_bytes,
            "rxErrors": item.receive_errors,
            "txBytes": item.sent_bytes,
            "txErrors": item.send_errors,
        }
        for name, item in interfaces.items()
    ]
    return {"network": {"time": time, **rows[0], "interfaces": rows}} if rows else {}


def _part(space: Space, used_bytes: int | None) -> Space:
    """Return the stats of something that uses `used_bytes` of a shared filesystem."""
    return replace(space, used_bytes=used_bytes, inodes_used=None)


def _space(space: Space, time: str) -> JsonObject:
    found = {
        "time": time,
        "availableBytes": space.available_bytes,
        "capacityBytes": space.capacity_bytes,
        "inodesFree": space.inodes_free,
        "inodes": space.inodes,
    }
    if space.used_bytes is not None:
        found["usedBytes"] = space.used_bytes
    if space.inodes_used is not None:
        found["inodesUsed"] = space.inodes_used
    return found


def _volume(item: VolumeSpace, namespace: str, time: str) -> JsonObject:
    claim = {"pvcRef": {"name": item.claim, "namespace": namespace}} if item.claim else {}
    return {"name": item.name, **_space(item.space, time), **claim}


def resource_metrics(found: Usages, node: NodeUsage) -> Iterator[Lines]:
    """Yield the `/metrics/resource` families that metrics-server reads (pkg/kubelet/metrics/collectors)."""
    at = round(found.at * 1000)
    names = [(pod, f'namespace="{meta.namespace(pod.pod)}",pod="{meta.name(pod.pod)}"') for pod in found.pods]
    pods = [(f"{{{labels}}}", pod.usage) for pod, labels in names]
    items = [(f'{{container="{item.name}",{labels}}}', item) for pod, labels in names for item in pod.containers]
    for scope, groups in (
        ("container", [(labels, item.usage.cpu_ns, item.usage.working_set_bytes) for labels, item in items]),
        ("node", [("", node.cpu_nanoseconds, node.working_set_bytes)]),
        ("pod", [(labels, usage.cpu_ns, usage.working_set_bytes) for labels, usage in pods]),
    ):
        name = f"{scope}_cpu_usage_seconds_total"
        seconds = [f"{name}{labels} {cpu_ns / 1e9} {at}" for labels, cpu_ns, _ in groups]
        yield [*head(name, "counter", f"Cumulative cpu time consumed by the {scope} in core-seconds"), *seconds]
        name = f"{scope}_memory_working_set_bytes"
        memory = [f"{name}{labels} {working_set} {at}" for labels, _, working_set in groups]
        yield [*head(name, "gauge", f"Current working set of the {scope} in bytes"), *memory]
    for scope, swapped in (
        ("container", [(labels, item.usage.swap_bytes) for labels, item in items]),
        ("node", [("", found.node.swap_bytes)] if found.node is not None else []),
        ("pod", [(labels, usage.swap_bytes) for labels, usage in pods]),
    ):
        name = f"{scope}_swap_usage_bytes"
        swap = [f"{name}{labels} {used} {at}" for labels, used in swapped if used is not None]
        yield [*head(name, "gauge", f"Current swap usage of the {scope} in bytes"), *swap]
    name = "container_start_time_seconds"
    starts = [f"{name}{labels} {item.started_at} {at}" for labels, item in items]
    yield [*head(name, "gauge", "Start time of the container since unix epoch in seconds"), *starts]
    yield family("gauge", "resource_scrape_error", "1 if there was an error while getting container metrics", 0)
