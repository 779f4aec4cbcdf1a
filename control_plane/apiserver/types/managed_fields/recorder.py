"""The entry points for field ownership: updating managedFields on every write, and server-side apply.

The pipeline calls `record` on create, update and patch, after defaulting, and `apply` to compute the result of an
apply patch. Both depend only on their arguments. Upstream: apimachinery pkg/util/managedfields and
structured-merge-diff/merge.
"""

from __future__ import annotations

from collections.abc import Callable

from argosy.control_plane.apiserver.types.managed_fields.applier import Applier
from argosy.control_plane.apiserver.types.managed_fields.entries import (
    APPLY,
    UPDATE,
    Managers,
    Ownership,
    cap_updates,
    decode,
    encode,
    entry_of,
    is_reset,
    manager_of,
)
from argosy.control_plane.apiserver.types.managed_fields.field_set import (
    Node,
    difference,
    in_order,
    union,
    union_in_order,
)
from argosy.control_plane.apiserver.types.managed_fields.known_sets import known_set, without_texts
from argosy.control_plane.apiserver.types.managed_fields.walk import Comparison, ElementError, compare
from argosy.control_plane.apiserver.types.schema.schemas import CompiledSchema
from argosy.objects import meta
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

__all__ = ["apply", "record"]

ChangeIn = Callable[[str], Comparison | None]
"""A callback that returns a write's changed fields as seen in another apiVersion, or None if they are the same there.
"""


def same_in_all(_api_version: str) -> None:
    """Return None. This is the `ChangeIn` for a kind whose versions all have the same fields."""


_STRIPPED = frozenset(("f:apiVersion", "f:kind"))
_STRIPPED_METADATA = frozenset(
    (
        "f:name",
        "f:namespace",
        "f:creationTimestamp",
        "f:selfLink",
        "f:uid",
        "f:clusterName",
        "f:generation",
        "f:managedFields",
        "f:resourceVersion",
    )
)
"""Metadata fields that never have an owner, because they identify the object or are set by the server."""


def record(
    new: JsonObject,
    old: JsonObject | None,
    compiled: CompiledSchema,
    *,
    manager: str,
    subresource: str = "",
    now_s: float,
    change_in: ChangeIn = same_in_all,
) -> None:
    """Update `new`'s metadata.managedFields in place for a write by `manager`.

    `old` is the stored object, or None on create. `new` is a private copy, complete as it will be stored, and may
    afterwards share parts of managedFields with `old`. Both are in the API version that was written, and `change_in`
    supplies the changes for managers that used another version. An object whose managedFields were cleared stays
    untracked.
    """
    metadata = new.setdefault("metadata", {})
    given = metadata.pop("managedFields", None)
    owner = manager_of(UPDATE, manager, compiled.api_version, subresource)
    if old is None and given is None:
        if fields := known_set(compiled, without_texts(new), lambda: _created(new, compiled)):
            metadata["managedFields"] = [entry_of(owner, fields, compiled.api_version, rfc3339(now_s))]
        return
    before = meta.metadata(old or {}).get("managedFields")
    kept = before if subresource or given is None else given
    managed = _starting_point(given, before, old is None, bool(subresource))
    if managed is None:
        return
    try:
        differences = compare(old if old is not None else compiled.zero, new, compiled.type)
    except ElementError:
        return  # As upstream, drop managedFields if the object has a list whose items cannot be identified.
    mine = strip(union(differences.added, differences.modified))
    if not mine and not differences.removed:
        if kept and kept is not given:
            metadata["managedFields"] = kept
        elif entries := encode(managed):
            metadata["managedFields"] = entries
        return
    removed = strip(differences.removed)
    previous = managed.owners.pop(owner, None) if mine else None
    _take(managed, Comparison(mine, {}, removed), compiled.api_version, change_in)
    if mine:
        if previous is None:
            fields = known_set(None, mine, lambda: in_order(mine))
        else:
            held = previous.fields if previous.entry is not None else in_order(previous.fields)
            fields = union_in_order(difference(held, removed), mine)
        version, time = compiled.api_version, rfc3339(now_s)
        managed.owners[owner] = Ownership(fields, version, time, entry_of(owner, fields, version, time))
    cap_updates(managed)
    entries = encode(managed)
    if entries:
        metadata["managedFields"] = entries


def _starting_point(given: object, before: object, creating: bool, subresource: bool) -> Managers | None:
    """Return the managers to start from, or None if this object's fields are not tracked."""
    if not subresource and is_reset(given):
        return Managers() if creating else None
    managed = None if subresource or given == before else decode(given)
    if managed is None or not managed.owners:
        managed = decode(before, trusted=True)
    if managed is None:
        managed = Managers()
    return managed if managed.owners or creating else None


def _created(new: JsonObject, compiled: CompiledSchema) -> Node:
    """Return the fields that the creator of an object owns."""
    try:
        differences = compare(compiled.zero, new, compiled.type)
    except ElementError:
        return {}
    return in_order(strip(union(differences.added, differences.modified)))


def _take(managed: Managers, change: Comparison, api_version: str, change_in: ChangeIn) -> None:
    """Remove the written and deleted fields from every manager, as named in that manager's API version."""
    for owner, owned in list(managed.owners.items()):
        seen = change if owned.api_version == api_version else change_in(owned.api_version) or change
        fields = difference(difference(difference(owned.fields, seen.added), seen.modified), seen.removed)
        if not fields:
            del managed.owners[owner]
        elif fields != owned.fields:
            managed.owners[owner] = Ownership(fields, owned.api_version, owned.time)


def strip(fields: Node) -> Node:
    """Return `fields` without those that never have an owner, such as apiVersion and metadata.uid."""
    kept: Node = {}
    for element, node in fields.items():
        if element == "f:metadata":
            node = {inner: below for inner, below in node.items() if inner not in _STRIPPED_METADATA}
            if node:
                kept[element] = node
        elif element not in _STRIPPED:
            kept[element] = node
    return kept


def apply(
    live: JsonObject | None,
    applied: JsonObject,
    compiled: CompiledSchema,
    *,
    manager: str,
    force: bool = False,
    subresource: str = "",
    now_s: float,
    status_keeps: tuple[str, ...] = (),
) -> JsonObject:
    """Return the result of a server-side apply to `live`, including managedFields.

    `live` is None or empty for a create. `status_keeps` lists the metadata keys that a status write leaves unchanged.
    The result shares nothing mutable with the arguments, and still has to be checked and defaulted. If it equals
    `live`, managedFields keep their timestamps, so that nothing is written.

    Raises ApiError 400 if the configuration has the wrong kind or sets managedFields, 409 with one cause per conflict
    unless `force` is set, and 500 (as upstream) for fields that are not in the schema.
    """
    owner = manager_of(APPLY, manager, compiled.api_version, subresource)
    return Applier(live or {}, applied, compiled, owner, now_s, strip, status_keeps).run(force)
