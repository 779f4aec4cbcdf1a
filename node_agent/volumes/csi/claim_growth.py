"""The PVC status updates and events for node expansion, shared by CSI and local volumes."""

from __future__ import annotations

from typing import Final

from argosy.node_agent.machine.machine import NodeLinks
from argosy.objects import meta
from argosy.objects.types import JsonObject

IN_PROGRESS: Final = "NodeResizeInProgress"
OUR_TURN: Final = ("NodeResizePending", IN_PROGRESS)
CONDITIONS: Final = ("Resizing", "FileSystemResizePending", "ControllerResizeError", "NodeResizeError")


def finished(claim: JsonObject, size: str) -> JsonObject:
    """Return the status patch that marks the PVC as expanded to `size`."""
    status = meta.status(claim)
    others = any(name != "storage" for name in status.get("allocatedResourceStatuses") or ())
    return {
        "capacity": {"storage": size},
        "allocatedResourceStatuses": {"storage": None} if others else None,
        "conditions": [item for item in status.get("conditions") or () if item["type"] not in CONDITIONS] or None,
    }


async def write(links: NodeLinks, claim: JsonObject, status: JsonObject) -> JsonObject:
    """Patch the PVC's status. Raises ApiError on failure, including if the PVC has changed meanwhile."""
    patch = {"metadata": {"resourceVersion": meta.resource_version(claim)}, "status": status}
    return await links.client.persistentvolumeclaims.patch(
        meta.name(claim), patch, namespace=meta.namespace(claim), subresource="status"
    )


def tell(links: NodeLinks, pod: JsonObject, claim: JsonObject, words: str, *, failed: bool = False) -> None:
    type_, outcome = ("Warning", "Failed") if failed else ("Normal", "Successful")
    for obj in (pod, claim):
        links.recorder.event(obj, type_, f"FileSystemResize{outcome}", f"MountVolume.NodeExpandVolume {words}")
