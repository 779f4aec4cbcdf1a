"""Shared handling of subresources that write fields which a normal update cannot change.

`approval`, `finalize`, `ephemeral_containers` and `resize` each call `change` with a function that selects those
fields.
"""

from __future__ import annotations

from collections.abc import Callable

from argosy.control_plane.apiserver.pipeline.verbs import apply, body
from argosy.control_plane.apiserver.pipeline.verbs.context import Context, answer
from argosy.control_plane.apiserver.pipeline.verbs.patch import apply_patch
from argosy.control_plane.apiserver.pipeline.verbs.update import (
    check_identity,
    check_preconditions,
    finish,
    guaranteed_update,
)
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.request import ObjectAnswer, PatchType, Request
from argosy.control_plane.apiserver.types.patch.patches import parse_patch
from argosy.objects.types import JsonObject

Merge = Callable[[Context, JsonObject, JsonObject], JsonObject]
"""A function (context, sent, old) that returns the new object, taking only the allowed fields from `sent`."""


async def change(context: Context, request: Request, merge: Merge) -> ObjectAnswer:
    """Serve a get, update, patch or apply of a subresource whose writable fields `merge` selects."""
    served = request.served
    if request.verb == "get":
        return await answer(served, await context.newest(request))
    if request.verb == "update":
        given = await body.read(request, context.schemas, body.expected_of(served))
        check_identity(request, given)
        sent = served.to_storage(given)

        async def replace(old: Entry) -> JsonObject:
            check_preconditions(request, sent, old)
            return await finish(context, request, merge(context, sent, old.obj), old)

        return await answer(served, await guaranteed_update(context, request, replace))
    body.check_options(request)
    assert request.patch_type is not None
    compiled = context.schemas.for_kind(served.group, served.version, served.kind.kind)
    if request.patch_type is PatchType.APPLY:
        wanted = apply.configuration(request, served.kind.kind)

        async def applied(old: Entry) -> JsonObject:
            check_preconditions(request, wanted, old)
            present, _ = old.form(served.convert, served.api_version)
            sent = served.to_storage(apply.merge_applied(context, request, present, wanted, compiled))
            new = merge(context, sent, old.obj)
            new["metadata"]["managedFields"] = sent["metadata"].get("managedFields") or []
            return await finish(context, request, new, old, record=False)

        return await answer(served, await guaranteed_update(context, request, applied))
    parsed = parse_patch(request.patch_type.value, request.body, compiled)

    async def patched(old: Entry) -> JsonObject:
        present, _ = old.form(served.convert, served.api_version)
        new = served.to_storage(apply_patch(request, parsed, compiled, present))
        check_preconditions(request, new, old)
        return await finish(context, request, merge(context, new, old.obj), old)

    return await answer(served, await guaranteed_update(context, request, patched))
