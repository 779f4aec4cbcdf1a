"""metadata.managedFields on every write, by `managed_fields.recorder`."""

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
    """The field manager: as asked, or the client program's name."""
    if request.write.field_manager:
        return request.write.field_manager
    return (request.user_agent.partition("/")[0] or DEFAULT_MANAGER)[:MANAGER_MAX]


class _Forms:
    """What a write makes of an object, in any built-in version of its kind."""

    def __init__(self, schemas: Schemas, kind: Kind, new: JsonObject, old: JsonObject | None) -> None:
        self._schemas, self._kind = schemas, kind
        self._new, self._old = new, old

    def form(self, api_version: str) -> tuple[CompiledSchema, JsonObject, JsonObject | None] | None:
        """(schema, new, old); None for a version that is not served."""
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
    """Note in `new` which fields this request's manager set, compared with `old`, by their names in its version.

    `new` is what was asked for, with defaults: what admission, allocation and the kind's own rules make of it
    afterwards belongs to nobody (apiserver `endpoints/handlers/create.go`).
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
    """Whether what this write cannot change is of its type all the same.

    The strategy takes a custom resource's status back, so that nobody complains of it; but upstream, which reads the
    object as it was sent, gives up on owners then (apimachinery `managedfields/internal/fieldmanager.go`).
    """
    return all(
        new[key] == before.get(key) or is_typed(new[key], compiled.type.fields[key].type)
        for key in compiled.reset
        if new.get(key) is not None
    )


async def admit(context: Context, attributes: Attributes) -> None:
    """Mutating admission, which may write managedFields too, but no nonsense. Raises ApiError."""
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
