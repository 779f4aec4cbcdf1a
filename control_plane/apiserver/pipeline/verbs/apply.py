"""Server-side apply (KEP-555), which creates or updates an object. `managed_fields.applier` does the merge."""

from __future__ import annotations

from argosy.control_plane.apiserver.pipeline.verbs import body
from argosy.control_plane.apiserver.pipeline.verbs.context import Context, answer
from argosy.control_plane.apiserver.pipeline.verbs.create import create_object
from argosy.control_plane.apiserver.pipeline.verbs.update import (
    check_preconditions,
    finish,
    guaranteed_update,
)
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.request import ObjectAnswer, Request
from argosy.control_plane.apiserver.types import offload
from argosy.control_plane.apiserver.types.decode.request_body import decode, duplicate_keys_error
from argosy.control_plane.apiserver.types.managed_fields import recorder as managed_fields
from argosy.control_plane.apiserver.types.managed_fields.applier import conversion_error
from argosy.control_plane.apiserver.types.schema.schemas import CompiledSchema
from argosy.objects import errors
from argosy.objects.types import JsonObject


async def apply(context: Context, request: Request) -> ObjectAnswer:
    """Merge the configuration into the object, or create it if it is missing. Raises ApiError on failure."""
    served = request.served
    compiled = context.schemas.for_kind(served.group, served.version, served.kind.kind)
    applied = await offload.run(request.size, lambda: configuration(request, served.kind.kind))

    async def merge(old: Entry) -> JsonObject:
        return await _merge(context, request, applied, compiled, old)

    try:
        entry = await guaranteed_update(context, request, merge)
    except errors.ApiError as error:
        if error.code != 404 or request.subresource:
            raise
        if uid := applied["metadata"].get("uid"):
            text = f"uid mismatch: the provided object specified uid {uid}, and no existing object was found"
            raise errors.conflict(served.group, served.plural, request.name, text) from None
    else:
        return await answer(served, entry)
    context.check_may_create(request)
    applied["metadata"].setdefault("name", request.name)
    new = await offload.run(request.size, lambda: merge_applied(context, request, None, applied, compiled))
    return await create_object(context, request, served.to_storage(new), record=False)


def configuration(request: Request, kind: str) -> JsonObject:
    """Decode the apply configuration from the YAML or JSON body, and check its name and namespace."""
    decoded = decode(request.body, "application/apply-patch+yaml", expected=kind)
    applied = decoded.obj
    if decoded.duplicates:
        if request.write.field_validation == body.STRICT:
            problem = duplicate_keys_error(decoded.duplicates)
            raise errors.bad_request(f"error strict decoding YAML: error converting YAML to JSON: {problem}")
        if request.write.field_validation != body.IGNORE:
            for text in decoded.duplicates:
                request.warn(text)
    metadata = applied.setdefault("metadata", {})
    if not isinstance(metadata, dict):
        raise errors.bad_request("metadata must be an object")
    name = metadata.get("name") or request.name
    if name != request.name:
        raise errors.bad_request(
            f"name in the configuration ({name}) does not match the name on the URL ({request.name})"
        )
    given = metadata.get("namespace") or request.namespace
    if request.served.kind.namespaced and given != request.namespace:
        raise errors.bad_request(
            "the namespace of the provided object does not match the namespace sent on the request"
        )
    return applied


def merge_applied(
    context: Context, request: Request, live: JsonObject | None, applied: JsonObject, compiled: CompiledSchema
) -> JsonObject:
    new = managed_fields.apply(
        live,
        applied,
        compiled,
        manager=request.write.field_manager,
        force=bool(request.write.force),
        subresource=request.subresource,
        now_s=context.host.clock.now(),
        status_keeps=request.served.kind.status_keeps_metadata,
    )
    result = compiled.check(new)
    if result.errors:
        raise conversion_error(applied, compiled, result.errors[0].message)
    return new


async def _merge(
    context: Context, request: Request, applied: JsonObject, compiled: CompiledSchema, old: Entry
) -> JsonObject:
    served = request.served
    present, _ = old.form(served.convert, served.api_version)
    new = await offload.run(request.size, lambda: merge_applied(context, request, present, applied, compiled))
    check_preconditions(request, applied, old)
    return await finish(context, request, served.to_storage(new), old, record=False)
