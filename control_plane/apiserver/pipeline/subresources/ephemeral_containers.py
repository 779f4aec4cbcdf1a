"""The pods/ephemeralcontainers subresource, which adds debug containers to a running pod (KEP-277)."""

from __future__ import annotations

from argosy.api_types.quantities import equal_by_value
from argosy.control_plane.apiserver.pipeline.subresources.partial_update import serve_partial_update
from argosy.control_plane.apiserver.pipeline.verbs.context import HandlerContext
from argosy.control_plane.apiserver.state.request import ApiRequest, ObjectResult
from argosy.kinds.pod import defaults as pod_default
from argosy.objects import errors, meta
from argosy.objects.types import JsonObject


async def serve_ephemeral_containers(context: HandlerContext, request: ApiRequest) -> ObjectResult:
    """Serve a request for a pod's ephemeralcontainers subresource. Raises ApiError if it fails."""
    return await serve_partial_update(context, request, _add_ephemeral)


def _add_ephemeral(context: HandlerContext, sent: JsonObject, old: JsonObject) -> JsonObject:
    """Return the old pod with the submitted ephemeral containers. Existing ones cannot be changed or removed."""
    new = meta.copy_object(old)
    given = meta.copy(meta.spec(sent).get("ephemeralContainers") or [])
    for item in given:
        pod_default.default_container(item)  # Some clients omit empty fields.
    present = meta.spec(old).get("ephemeralContainers") or []
    by_name = {item.get("name"): item for item in given}
    for item in present:
        if item.get("name") not in by_name:
            detail = f'existing ephemeral containers "{item.get("name")}" may not be removed\n'
            failure = errors.forbidden_field("spec.ephemeralContainers", detail)
            raise errors.invalid("", "Pod", meta.name(old), [failure])
        if not equal_by_value(by_name[item.get("name")], item, "core.EphemeralContainer"):
            detail = f'existing ephemeral containers "{item.get("name")}" may not be changed\n'
            failure = errors.forbidden_field("spec.ephemeralContainers", detail)
            raise errors.invalid("", "Pod", meta.name(old), [failure])
    if given:
        new["spec"]["ephemeralContainers"] = given
    return new
