"""What a node reads and says of a claim that grows, whoever enlarges its file system."""

from __future__ import annotations

from typing import Final

from argosy.node_agent.machine.machine import NodeLinks
from argosy.objects import meta
from argosy.objects.types import JsonObject

IN_PROGRESS: Final = "NodeResizeInProgress"
OUR_TURN: Final = ("NodeResizePending", IN_PROGRESS)
CONDITIONS: Final = ("Resizing", "FileSystemResizePending", "ControllerResizeError", "NodeResizeError")


def finished(claim: JsonObject, size: str) -> JsonObject:
    """A patch of its status."""
    status = meta.status(claim)
    others = any(name != "storage" for name in status.get("allocatedResourceStatuses") or ())
    return {
        "capacity": {"storage": size},
        "allocatedResourceStatuses": {"storage": None} if others else None,
        "conditions": [item for item in status.get("conditions") or () if item["type"] not in CONDITIONS] or None,
    }


async def write(links: NodeLinks, claim: JsonObject, status: JsonObject) -> JsonObject:
    """Unless the claim has changed meanwhile. Raises ApiError."""
    patch = {"metadata": {"resourceVersion": meta.resource_version(claim)}, "status": status}
    return await links.client.persistentvolumeclaims.patch(
        meta.name(claim), patch, namespace=meta.namespace(claim), subresource="status"
    )


def tell(links: NodeLinks, pod: JsonObject, claim: JsonObject, words: str, *, failed: bool = False) -> None:
    type_, outcome = ("Warning", "Failed") if failed else ("Normal", "Successful")
    for obj in (pod, claim):
        links.recorder.event(obj, type_, f"FileSystemResize{outcome}", f"MountVolume.NodeExpandVolume {words}")
