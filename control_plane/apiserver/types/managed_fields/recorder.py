"""Who owns which field: managedFields recorded on every write, and server-side apply.

`record` is called by the pipeline on create, update and patch, after defaulting; `apply` makes the object of an apply
patch. Both are functions of their arguments. Upstream: apimachinery pkg/util/managedfields and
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
"""By apiVersion; None: the same as in the version that was written."""


def same_in_all(_api_version: str) -> None:
    """Of a kind whose versions have the same fields."""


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
"""Nobody owns what the server sets."""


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
    """Set `new`'s metadata.managedFields for a write by `manager`, in place.

    `old` is the stored object, None on create; `new` is a private copy, complete as it will be stored. Nested parts
    of managedFields may be shared with `old` afterwards. An object whose managedFields were emptied stays without.
    Both are in the version that was written; `change_in` tells owners of another one what changed.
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
        return  # as upstream: nobody owns anything of an object with a list whose elements cannot be told apart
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
    """The managers to start from; None when this object's fields are not tracked."""
    if not subresource and is_reset(given):
        return Managers() if creating else None
    managed = None if subresource or given == before else decode(given)
    if managed is None or not managed.owners:
        managed = decode(before, trusted=True)
    if managed is None:
        managed = Managers()
    return managed if managed.owners or creating else None


def _created(new: JsonObject, compiled: CompiledSchema) -> Node:
    """What the maker of an object owns."""
    try:
        differences = compare(compiled.zero, new, compiled.type)
    except ElementError:
        return {}
    return in_order(strip(union(differences.added, differences.modified)))


def _take(managed: Managers, change: Comparison, api_version: str, change_in: ChangeIn) -> None:
    """Everybody loses what was written or removed, by the names of the version that they wrote in."""
    for owner, owned in list(managed.owners.items()):
        seen = change if owned.api_version == api_version else change_in(owned.api_version) or change
        fields = difference(difference(difference(owned.fields, seen.added), seen.modified), seen.removed)
        if not fields:
            del managed.owners[owner]
        elif fields != owned.fields:
            managed.owners[owner] = Ownership(fields, owned.api_version, owned.time)


def strip(fields: Node) -> Node:
    """Without the fields that have no owner."""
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
    """The object that server-side apply makes of `live` (None or empty: a creation), managedFields included.

    The result shares nothing that may be changed with its arguments; it still is to be checked and defaulted. When
    it equals `live`, managedFields keep their times, so that nothing is written. Raises ApiError: 400 for a wrong
    kind or managedFields in the configuration, 409 with one cause per conflict unless `force`, 500 (as upstream) for
    fields that the schema does not have. `status_keeps` are the keys of metadata that a write of the status leaves as
    they are.
    """
    owner = manager_of(APPLY, manager, compiled.api_version, subresource)
    return Applier(live or {}, applied, compiled, owner, now_s, strip, status_keeps).run(force)
