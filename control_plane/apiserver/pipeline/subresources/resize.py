"""The pods/resize subresource, which changes the resources of a running pod's containers (KEP-1287)."""

from __future__ import annotations

from argosy.control_plane.apiserver.pipeline.subresources.partial_update import change
from argosy.control_plane.apiserver.pipeline.verbs.context import Context
from argosy.control_plane.apiserver.state.request import ObjectAnswer, Request
from argosy.kinds.pod import resize as pod_resize
from argosy.objects.types import JsonObject


async def resize(context: Context, request: Request) -> ObjectAnswer:
    """Serve a request for a pod's resize subresource. Raises ApiError if it fails."""
    return await change(context, request, _resize)


def _resize(context: Context, sent: JsonObject, old: JsonObject) -> JsonObject:
    """Return the old pod with the submitted resources. The kind's `validate_subresources` checks the change."""
    return pod_resize.apply_resize(sent, old)
