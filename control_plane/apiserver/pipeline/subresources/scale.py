"""The scale subresource, which exposes the replica count of any workload as an autoscaling/v1 Scale.

A server-side apply of a Scale takes ownership of the replicas field in the parent's managedFields (apimachinery
`pkg/util/managedfields/scalehandler.go`).
"""

from __future__ import annotations

import orjson

from argosy.control_plane.apiserver.pipeline.verbs import apply, body
from argosy.control_plane.apiserver.pipeline.verbs.context import Context, view
from argosy.control_plane.apiserver.pipeline.verbs.patch import apply_patch
from argosy.control_plane.apiserver.pipeline.verbs.update import (
    check_identity,
    check_preconditions,
    finish,
    guaranteed_update,
)
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.request import ObjectAnswer, PatchType, Request
from argosy.control_plane.apiserver.types.managed_fields.applier import check_configuration
from argosy.control_plane.apiserver.types.managed_fields.entries import without_field
from argosy.control_plane.apiserver.types.patch.patches import parse_patch
from argosy.control_plane.apiserver.types.schema.replicas import path_of_replicas, scale_of, set_replicas
from argosy.objects import errors, meta
from argosy.objects.types import JsonObject

EXPECTED = body.ExpectedKind("autoscaling", "v1", "Scale")


async def scale(context: Context, request: Request) -> ObjectAnswer:
    """Serve a get, update, patch or apply of the scale subresource. Raises ApiError if it fails."""
    kind = request.served.kind
    if request.verb == "get":
        return _answer(scale_of((await view(request.served, await context.newest(request))).obj, kind))
    if request.verb == "update":
        sent = await body.read(request, context.schemas, EXPECTED)
        check_identity(request, sent)
        entry = await guaranteed_update(context, request, lambda old: _scale(context, request, sent, old))
    elif request.patch_type is PatchType.APPLY:
        body.check_options(request)
        applied = apply.configuration(request, EXPECTED.kind)
        check_configuration(applied, context.schemas.for_kind("autoscaling", "v1", "Scale"))
        entry = await guaranteed_update(context, request, lambda old: _apply(context, request, applied, old))
    else:
        body.check_options(request)
        compiled = context.schemas.for_kind("autoscaling", "v1", "Scale")
        assert request.patch_type is not None
        parsed = parse_patch(request.patch_type.value, request.body, compiled)

        async def build(old: Entry) -> JsonObject:
            patched = apply_patch(request, parsed, compiled, scale_of(old.obj, kind))
            check_identity(request, patched)
            return await _scale(context, request, patched, old)

        entry = await guaranteed_update(context, request, build)
    return _answer(scale_of((await view(request.served, entry)).obj, kind))


async def _scale(context: Context, request: Request, sent: JsonObject, old: Entry) -> JsonObject:
    check_preconditions(request, sent, old)
    replicas = (sent.get("spec") or {}).get("replicas", 0)
    _check_replicas(request, replicas)
    new = meta.copy_object(old.obj)
    set_replicas(new, request.served.kind, replicas)
    new = await finish(context, request, new, old)
    if not replicas and (owners := new["metadata"].get("managedFields")):
        # A Scale omits zero replicas, so no manager owns the field, and applying the workload can scale it up again.
        path = tuple(f"f:{name}" for name in path_of_replicas(request.served.kind))
        new["metadata"]["managedFields"] = [left for entry in owners if (left := without_field(entry, path))]
    return new


async def _apply(context: Context, request: Request, applied: JsonObject, old: Entry) -> JsonObject:
    """Apply a Scale as a configuration of its parent that sets, and so owns, only the replicas."""
    check_preconditions(request, applied, old)
    served = request.served
    compiled = context.schemas.for_kind(served.group, served.version, served.kind.kind)
    wanted: JsonObject = {
        "apiVersion": compiled.api_version,
        "kind": compiled.kind,
        "metadata": {"name": request.name},
    }
    replicas = (applied.get("spec") or {}).get("replicas")
    if replicas is not None:
        _check_replicas(request, replicas)
        set_replicas(wanted, served.kind, replicas)
    present, _ = old.form(served.convert, served.api_version)
    new = apply.merge_applied(context, request, present, wanted, compiled)
    return await finish(context, request, served.to_storage(new), old, record=False)


def _check_replicas(request: Request, replicas: int) -> None:
    if replicas < 0:
        failure = errors.invalid_value("spec.replicas", replicas, "must be greater than or equal to 0")
        raise errors.invalid("autoscaling", "Scale", request.name, [failure])


def _answer(obj: JsonObject) -> ObjectAnswer:
    return ObjectAnswer(obj, orjson.dumps(obj))
