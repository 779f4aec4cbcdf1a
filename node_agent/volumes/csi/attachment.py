"""Reads a CSI volume's VolumeAttachment.
The controller manager and the driver's attacher attach the volume; the kubelet only waits for that.
"""

from __future__ import annotations

import contextlib
from typing import Final

from argosy._kube.objects import meta, storage
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._wire.rpc import Code
from argosy.node_agent.machine.machine import NodeContext
from argosy.node_agent.volumes.csi.driver import CsiError
from argosy.node_agent.volumes.csi.layout import VolumePaths

NOT_ATTACHED_MESSAGE: Final = "the volume is not attached to this node yet"


async def get_publish_context(links: NodeContext, paths: VolumePaths) -> dict[str, str]:
    """Return the attachment's publish context. Raises CsiError if the volume is not attached."""
    try:
        attachment = await _get(links, paths)
    except ApiError as error:
        raise CsiError(f"the VolumeAttachment of {paths.volume_handle} cannot be read: {error.message}") from None
    status = meta.status(attachment)
    if meta.is_deleting(attachment):
        raise CsiError("volume attachment is being deleted")
    if not status.get("attached"):
        raise CsiError(str((status.get("attachError") or {}).get("message") or NOT_ATTACHED_MESSAGE))
    return dict(status.get("attachmentMetadata") or {})


async def has_hit_attach_limit(links: NodeContext, paths: VolumePaths) -> bool:
    """Return whether a CSI volume's VolumeAttachment reports that the node has reached its limit of attached volumes.

    Return False if the VolumeAttachment cannot be read.
    """
    with contextlib.suppress(ApiError):
        error = meta.status(await _get(links, paths)).get("attachError") or {}
        return error.get("errorCode") == Code.RESOURCE_EXHAUSTED
    return False


async def _get(links: NodeContext, paths: VolumePaths) -> JsonObject:
    return await links.client.volumeattachments.get(
        storage.attachment_name(paths.driver, paths.volume_handle, links.node_name)
    )
