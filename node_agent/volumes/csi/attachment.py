"""Reads a CSI volume's VolumeAttachment.
The controller manager and the driver's attacher attach the volume; the kubelet only waits for that.
"""

from __future__ import annotations

import contextlib
from typing import Final

from argosy.node_agent.machine.machine import NodeLinks
from argosy.node_agent.volumes.csi.driver import CsiError
from argosy.node_agent.volumes.csi.layout import Place
from argosy.objects import meta, storage
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.wire.rpc import Code

NOT_YET: Final = "the volume is not attached to this node yet"


async def publish_context(links: NodeLinks, place: Place) -> dict[str, str]:
    """Return the attachment's publish context. Raises CsiError if the volume is not attached."""
    try:
        attachment = await _get(links, place)
    except ApiError as error:
        raise CsiError(f"the VolumeAttachment of {place.handle} cannot be read: {error.message}") from None
    status = meta.status(attachment)
    if meta.is_deleting(attachment):
        raise CsiError("volume attachment is being deleted")
    if not status.get("attached"):
        raise CsiError(str((status.get("attachError") or {}).get("message") or NOT_YET))
    return dict(status.get("attachmentMetadata") or {})


async def is_over_the_limit(links: NodeLinks, place: Place) -> bool:
    """Return whether attaching failed because the node has reached its volume limit."""
    with contextlib.suppress(ApiError):
        error = meta.status(await _get(links, place)).get("attachError") or {}
        return error.get("errorCode") == Code.RESOURCE_EXHAUSTED
    return False


async def _get(links: NodeLinks, place: Place) -> JsonObject:
    return await links.client.volumeattachments.get(
        storage.attachment_name(place.driver, place.handle, links.node_name)
    )
