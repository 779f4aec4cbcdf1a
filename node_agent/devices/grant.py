"""A container's allocated devices of one resource, and the checkpoint that records them.

The checkpoint has the layout of upstream's `kubelet_internal_checkpoint`, which Multus and others read, but no
checksum.
"""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from argosy.node_agent.topology.hints import Nodes
from argosy.objects.types import JsonObject

NOWHERE: Final = -1
"""The NUMA node recorded in the checkpoint for a device that has none."""


@dataclass(frozen=True)
class Grant:
    devices: Mapping[str, Nodes]
    """The NUMA nodes of each device, by device ID."""
    answer: bytes | None
    """The plugin's ContainerAllocateResponse, or None if the node has rebooted and Allocate must be called again."""


Grants = dict[str, dict[str, dict[str, Grant]]]
"""Allocations by pod UID, container name and resource."""


def written(grants: Grants, registered: Mapping[str, Iterable[str]]) -> JsonObject:
    entries = []
    for uid, pod in grants.items():
        for container, resources in pod.items():
            for resource, grant in resources.items():
                ids: dict[str, list[str]] = {}
                for name, nodes in grant.devices.items():
                    for node in sorted(nodes) or [NOWHERE]:
                        ids.setdefault(str(node), []).append(name)
                answer = None if grant.answer is None else base64.b64encode(grant.answer).decode()
                whose = {"PodUID": uid, "ContainerName": container, "ResourceName": resource}
                entries.append({**whose, "DeviceIDs": ids, "AllocResp": answer})
    listed = {resource: list(names) for resource, names in registered.items()}
    return {"Data": {"PodDeviceEntries": entries, "RegisteredDevices": listed}}


def read(state: JsonObject) -> tuple[Grants, list[str]]:
    """Parse a checkpoint into allocations and registered resources. Lookup and parse errors propagate."""
    grants: Grants = {}
    for entry in state["Data"]["PodDeviceEntries"] or ():
        devices: dict[str, Nodes] = {}
        for node, names in entry["DeviceIDs"].items():
            for name in names:
                devices[name] = (devices.get(name, frozenset()) | {int(node)}) - {NOWHERE}
        answer = None if entry["AllocResp"] is None else base64.b64decode(entry["AllocResp"])
        resources = grants.setdefault(entry["PodUID"], {}).setdefault(entry["ContainerName"], {})
        resources[entry["ResourceName"]] = Grant(devices, answer)
    return grants, list(state["Data"]["RegisteredDevices"])
