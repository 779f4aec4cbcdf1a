"""The patch verb: apply a JSON, merge or strategic merge patch to the current object, retrying on conflicts.

Server-side apply requests are passed on to `apply.py`.
"""

from __future__ import annotations

import orjson

from argosy.control_plane.apiserver.pipeline.verbs import apply, body
from argosy.control_plane.apiserver.pipeline.verbs.context import Context, answer
from argosy.control_plane.apiserver.pipeline.verbs.update import (
    check_identity,
    check_preconditions,
    finish,
    guaranteed_update,
)
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.request import ObjectAnswer, PatchType, Request
from argosy.control_plane.apiserver.types import offload
from argosy.control_plane.apiserver.types.decode.request_body import unsupported_media
from argosy.control_plane.apiserver.types.patch.patches import Patch, parse_patch
from argosy.control_plane.apiserver.types.schema.schemas import CompiledSchema, patch_error, strict_message
from argosy.objects import errors, meta
from argosy.objects.types import JsonObject


async def patch(context: Context, request: Request) -> ObjectAnswer:
    """Patch an object and return the result. Raises ApiError if the patch or the patched object is rejected."""
    body.check_options(request)
    served = request.served
    if request.patch_type is PatchType.APPLY:
        return await apply.apply(context, request)
    if served.kind.custom and request.patch_type is PatchType.STRATEGIC:
        raise unsupported_media(tuple(kind.value for kind in PatchType if kind is not PatchType.STRATEGIC))
    assert request.patch_type is not None
    compiled = context.schemas.for_kind(served.group, served.version, served.kind.kind)
    media = request.patch_type.value
    parsed = await offload.run(request.size, lambda: parse_patch(media, request.body, compiled))
    entry = await guaranteed_update(context, request, lambda old: _patch(context, request, parsed, compiled, old))
    return await answer(served, entry)


async def _patch(
    context: Context, request: Request, parsed: Patch, compiled: CompiledSchema, old: Entry
) -> JsonObject:
    served = request.served
    present, _ = old.form(served.convert, served.api_version)
    patched = await offload.run(request.size, lambda: apply_patch(request, parsed, compiled, present))
    check_preconditions(request, patched, old)
    check_identity(request, patched)
    return await finish(context, request, served.to_storage(patched), old)


def apply_patch(request: Request, parsed: Patch, compiled: CompiledSchema, present: JsonObject) -> JsonObject:
    """Return a patched, schema-checked copy of the object. Raises ApiError 400 or 422 if it is invalid."""
    patched = parsed.apply(_concerned(request, parsed, present))
    result = compiled.check(patched)
    if result.errors:
        raise _undecodable(parsed, present, result.errors[0].message)
    if not isinstance(patched.get("metadata"), dict):
        detail = f"the name of the object ({request.name} based on URL) was undeterminable: name must be provided"
        raise errors.bad_request(detail)
    problems = [*result.unknown, *parsed.problems]
    mode = request.write.field_validation
    if problems and mode == body.STRICT:
        raise _undecodable(parsed, present, strict_message(problems))
    if mode != body.IGNORE:
        for problem in problems:
            request.warn(problem)
    for key, value in (("apiVersion", compiled.api_version), ("kind", compiled.kind)):
        if patched.get(key) not in (None, "", value):
            raise errors.bad_request(f"a patch must not change {key}")
        patched[key] = value
    return patched


def _concerned(request: Request, parsed: Patch, present: JsonObject) -> JsonObject:
    """Return the object without the unpatched parts that `finish` restores from the old object anyway.

    These are managedFields and, for a status patch, the spec. They make up most of a pod and need no copying or
    checking.
    """
    if parsed.merged is None or request.served.custom is not None or request.served.convert is not None:
        return present
    metadata = parsed.merged.get("metadata", {})
    if not isinstance(metadata, dict) or any(key[:1] == "$" for key in (*parsed.merged, *metadata)):
        return present
    concerned = present if "managedFields" in metadata else meta.without_managed_fields(present)
    if request.subresource == "status" and "spec" not in parsed.merged:
        return {key: value for key, value in concerned.items() if key != "spec"}
    return concerned


def _undecodable(parsed: Patch, present: JsonObject, message: str) -> errors.ApiError:
    if parsed.undecodable is not None:
        return parsed.undecodable(message)
    return patch_error(message, orjson.dumps(parsed.apply(present), option=orjson.OPT_SORT_KEYS).decode())
