"""Update metadata.managedFields on each write, using `managed_fields.recorder`."""

from __future__ import annotations

from typing import Final

from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes
from argosy.control_plane.apiserver.pipeline.verbs.context import Context
from argosy.control_plane.apiserver.state.request import Request
from argosy.control_plane.apiserver.types.managed_fields import recorder as managed_fields
from argosy.control_plane.apiserver.types.managed_fields.entries import decode
from argosy.control_plane.apiserver.types.managed_fields.merge import is_typed
from argosy.control_plane.apiserver.types.managed_fields.walk import Comparison, compare
from argosy.control_plane.apiserver.types.schema.schemas import CompiledSchema, Schemas
from argosy.kinds.kind import Kind
from argosy.objects.types import JsonObject

MANAGER_MAX: Final = 128
DEFAULT_MANAGER: Final = "unknown"


def manager_of(request: Request) -> str:
    """Return the request's fieldManager, which defaults to the program name in its User-Agent."""
    if request.write.field_manager:
        return request.write.field_manager
    return (request.user_agent.partition("/")[0] or DEFAULT_MANAGER)[:MANAGER_MAX]


class _Forms:
    """The old and new objects of a write, convertible to any version of their built-in kind."""

    def __init__(self, schemas: Schemas, kind: Kind, new: JsonObject, old: JsonObject | None) -> None:
        self._schemas, self._kind = schemas, kind
        self._new, self._old = new, old

    def form(self, api_version: str) -> tuple[CompiledSchema, JsonObject, JsonObject | None] | None:
        """Return the schema, the new object and the old object in a version, or None if it is not served."""
        kind = self._kind
        if api_version == kind.api_version:
            return self._schemas.for_kind(kind.group, kind.version, kind.kind), self._new, self._old
        for version in kind.versions:
            group = kind.group if version.group is None else version.group
            if api_version == f"{group}/{version.version}":
                compiled = self._schemas.for_kind(group, version.version, kind.kind)
                old = None if self._old is None else version.from_storage(self._old)
                return compiled, version.from_storage(self._new), old
        return None

    def change(self, api_version: str) -> Comparison | None:
        found = self.form(api_version)
        if found is None:
            return None
        compiled, new, old = found
        return compare(compiled.zero if old is None else old, new, compiled.type)


def record(
    request: Request, new: JsonObject, old: JsonObject | None, schemas: Schemas, now_s: float, subresource: str = ""
) -> None:
    """Record in `new` the fields that this request changed from `old`, named as in the request's API version.

    `new` is the submitted object with defaults applied. Later changes by admission, allocation and the kind's
    strategy belong to no manager (apiserver `endpoints/handlers/create.go`).
    """
    served, kind = request.served, request.served.kind
    forms = _Forms(schemas, kind, new, old)
    found = forms.form(served.api_version if served.convert is not None else kind.api_version)
    assert found is not None
    compiled, seen, before = found
    _record(request, seen, before, compiled, now_s, subresource, forms.change)
    entries = seen["metadata"].get("managedFields")
    if entries is None:
        new["metadata"].pop("managedFields", None)
    else:
        new["metadata"]["managedFields"] = entries


def _record(
    request: Request,
    new: JsonObject,
    old: JsonObject | None,
    compiled: CompiledSchema,
    now_s: float,
    subresource: str,
    change_in: managed_fields.ChangeIn,
) -> None:
    seen = new
    if not subresource and compiled.reset:
        before = compiled.zero if old is None else old
        if request.served.kind.custom and not _is_typed(new, before, compiled):
            new["metadata"].pop("managedFields", None)
            return
        seen = {key: value for key, value in new.items() if key not in compiled.reset}
        seen.update({key: before[key] for key in compiled.reset if key in before})
    managed_fields.record(
        seen, old, compiled, manager=manager_of(request), subresource=subresource, now_s=now_s, change_in=change_in
    )


def _is_typed(new: JsonObject, before: JsonObject, compiled: CompiledSchema) -> bool:
    """Return whether the fields that this write cannot change still match their schema types.

    The strategy resets a custom resource's status, so an invalid one causes no error. Upstream reads the object as it
    was sent, however, and then drops managedFields (apimachinery `managedfields/internal/fieldmanager.go`).
    """
    return all(
        new[key] == before.get(key) or is_typed(new[key], compiled.type.fields[key].type)
        for key in compiled.reset
        if new.get(key) is not None
    )


async def admit(context: Context, attributes: Attributes) -> None:
    """Run mutating admission, and restore managedFields if it left them invalid. Raises ApiError on rejection."""
    obj = attributes.obj
    assert obj is not None
    before = obj["metadata"].get("managedFields")
    await context.admission.mutate(attributes)
    after = obj["metadata"].get("managedFields")
    if after is None or after is before or decode(after) is not None:
        return
    obj["metadata"]["managedFields"] = before or []
    attributes.request.warn(
        ".metadata.managedFields was in an invalid state after admission; this could be caused by an outdated "
        "mutating admission controller; please fix your requests"
    )
