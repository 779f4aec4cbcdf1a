"""The certificatesigningrequests/approval subresource, the only way to approve or deny a CSR."""

from __future__ import annotations

from argosy.control_plane.apiserver.pipeline.subresources.partial_update import change
from argosy.control_plane.apiserver.pipeline.verbs.context import Context
from argosy.control_plane.apiserver.state.request import ObjectAnswer, Request
from argosy.objects import meta
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject


async def approval(context: Context, request: Request) -> ObjectAnswer:
    """Serve a request for a CSR's approval subresource. Raises ApiError if it fails."""
    return await change(context, request, _approve)


def _approve(context: Context, sent: JsonObject, old: JsonObject) -> JsonObject:
    """Return the old CSR with the submitted metadata and conditions. Only this path can set Approved or Denied."""
    new = {**meta.copy_object(old), "metadata": meta.copy(sent["metadata"])}
    now = rfc3339(context.host.clock.now())
    stamped = []
    for item in meta.status(sent).get("conditions") or ():
        stamp = {**item}
        stamp.setdefault("lastUpdateTime", now)
        stamp.setdefault("lastTransitionTime", now)
        stamped.append(stamp)
    new["status"] = {**meta.status(old), "conditions": stamped}
    return new
