"""What a container has of one resource, and the file that remembers it.

The file is laid out as upstream's `kubelet_internal_checkpoint`, which Multus and others read; it has no checksum.
"""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from argosy.node_agent.topology.hints import Nodes
from argosy.objects.types import JsonObject

NOWHERE: Final = -1
"""In the file, the NUMA node of a device without one."""


@dataclass(frozen=True)
class Grant:
    devices: Mapping[str, Nodes]
    """By their ids, each with the NUMA nodes that it is near."""
    answer: bytes | None
    """The plug-in's ContainerAllocateResponse. None: the node has restarted since, and it is to be asked anew."""


Grants = dict[str, dict[str, dict[str, Grant]]]
"""By pod uid, container name and resource."""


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
    """With the resources that were registered. Raises what a damaged state does."""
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
