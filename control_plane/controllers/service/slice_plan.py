"""Pure functions that plan which EndpointSlices to create, update and delete to publish the desired endpoints.

Every changed slice is sent to every node, so the plan changes as few slices as possible and never rebalances them.
Upstream: `staging/src/k8s.io/endpointslice/reconciler.go`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from argosy.control_plane.controllers.common.equality import same
from argosy.control_plane.controllers.service.pods import Port
from argosy.objects.types import JsonObject

Ports = tuple[Port, ...]
Wanted = Mapping[Ports, Mapping[str, JsonObject]]
"""The desired endpoints, keyed by their ports and then by pod UID."""


@dataclass
class SlicePlan:
    create: list[JsonObject] = field(default_factory=list)
    """The new slices, with only addressType, endpoints and ports set."""
    update: list[JsonObject] = field(default_factory=list)
    delete: list[JsonObject] = field(default_factory=list)


@dataclass
class _Draft:
    """The planned content of a slice. `source` is the existing slice, or None for a new one."""

    source: JsonObject | None
    ports: Ports
    endpoints: list[JsonObject]
    changed: bool


def ports_of(slice_: JsonObject) -> Ports:
    return tuple(
        Port(
            str(item.get("name") or ""),
            int(item.get("port") or 0),
            str(item.get("protocol") or "TCP"),
            str(item.get("appProtocol") or ""),
        )
        for item in slice_.get("ports") or ()
    )


def uid_of(endpoint: JsonObject) -> str:
    return str((endpoint.get("targetRef") or {}).get("uid", ""))


def plan(existing: Sequence[JsonObject], wanted: Wanted, family: str, most: int) -> SlicePlan:
    """Plan the changes to a Service's slices of one IP family, with at most `most` endpoints per slice.

    `existing` must not contain terminating slices. One slice always remains, even if empty, to show that the Service
    has been processed.
    """
    drafts: list[_Draft] = []
    rest = {ports: dict(endpoints) for ports, endpoints in wanted.items() if endpoints}
    for each in existing:
        ports = ports_of(each)
        drafts.append(_keep(each, ports, rest.get(ports, {})))
    for ports, endpoints in rest.items():
        drafts += _place([each for each in drafts if each.ports == ports], ports, list(endpoints.values()), most)
    result = SlicePlan()
    full = [draft for draft in drafts if draft.endpoints]
    empty = [draft for draft in drafts if not draft.endpoints]
    if not full:
        first = empty[0] if empty else _Draft(None, (), [], True)
        full, empty = [first], empty[1:]
    for draft in full:
        body = {
            "addressType": family,
            "endpoints": draft.endpoints,
            "ports": [port.as_json() for port in draft.ports],
        }
        if draft.source is None:
            result.create.append(body)
        elif draft.changed:
            result.update.append({**draft.source, **body})
    result.delete = [draft.source for draft in empty if draft.source is not None]
    return result


def _keep(slice_: JsonObject, ports: Ports, rest: dict[str, JsonObject]) -> _Draft:
    """Return a draft with those of the slice's endpoints that are still wanted, and remove them from `rest`."""
    before = slice_.get("endpoints") or []
    endpoints: list[JsonObject] = []
    changed = False
    for old in before:
        new = rest.pop(uid_of(old), None)
        if new is None:
            changed = True
            continue
        changed = changed or not same(new, old)
        endpoints.append(new)
    return _Draft(slice_, ports, endpoints, changed)


def _place(drafts: Sequence[_Draft], ports: Ports, rest: list[JsonObject], most: int) -> list[_Draft]:
    """Distribute the endpoints in `rest` and return the new slices.

    First fill slices that change anyway, then create full slices. Put the remainder in the fullest existing slice
    that has room for all of it, or else in a new one.
    """
    for draft in sorted((each for each in drafts if each.changed), key=lambda each: -len(each.endpoints)):
        room = max(0, most - len(draft.endpoints))
        draft.endpoints += rest[:room]
        del rest[:room]
    new: list[_Draft] = []
    while len(rest) >= most:
        new.append(_Draft(None, ports, rest[:most], True))
        del rest[:most]
    if rest:
        fitting = [each for each in drafts if len(each.endpoints) + len(rest) <= most]
        if fitting:
            fullest = max(fitting, key=lambda each: len(each.endpoints))
            fullest.endpoints += rest
            fullest.changed = True
        else:
            new.append(_Draft(None, ports, rest, True))
    return new
