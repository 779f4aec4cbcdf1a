"""Builds a ResourceClaim's `status.allocation` from the chosen devices, and checks their binding conditions."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from argosy.objects import meta
from argosy.objects.times import parse_rfc3339
from argosy.objects.types import JsonObject
from argosy.scheduling.devices import claims, requests
from argosy.scheduling.devices.allocator import Pick
from argosy.scheduling.devices.pools import device_id

MAX_ALTERNATIVES: Final = 8


def of_picks(
    claim: JsonObject,
    picks: Sequence[Pick],
    node_name: str,
    classes: Callable[[str], JsonObject | None],
    new_id: Callable[[], str],
) -> JsonObject:
    """Build a claim's `status.allocation` from the chosen devices. `new_id` generates shareIDs for shared devices."""
    devices = {"results": [_result(pick, new_id) for pick in picks], "config": _config(claim, picks, classes)}
    return _filled({"nodeSelector": _node_selector(picks, node_name)}) | {"devices": _filled(devices)}


def preference(picks: Iterable[Pick]) -> int:
    """Return a score that is higher the earlier the chosen subrequests appear in their `firstAvailable` lists."""
    ranks = {pick.option.name: pick.option.rank for pick in picks}
    return sum(MAX_ALTERNATIVES - rank for rank in ranks.values() if rank is not None)


def _filled(fields: JsonObject) -> JsonObject:
    return {name: value for name, value in fields.items() if value}


def _result(pick: Pick, new_id: Callable[[], str]) -> JsonObject:
    device, option = pick.candidate.device, pick.option
    result: JsonObject = {
        "request": option.name,
        **dict(zip(("driver", "pool", "device"), device.id, strict=True)),
        "adminAccess": option.is_admin,
        "tolerations": option.spec.get("tolerations"),
        "bindingConditions": device.offer.get("bindingConditions"),
        "bindingFailureConditions": device.offer.get("bindingFailureConditions"),
    }
    if device.is_shareable:
        result["shareID"] = new_id()
        result["consumedCapacity"] = {name: str(amount) for name, amount in pick.candidate.share.items()}
    return _filled(result)


def _config(
    claim: JsonObject, picks: Sequence[Pick], classes: Callable[[str], JsonObject | None]
) -> list[JsonObject]:
    """Return the driver configuration, with class entries before claim entries because later ones take precedence."""
    taken = {pick.option.name: pick.option for pick in picks}
    by_class: dict[str, list[str]] = {}
    for option in taken.values():
        by_class.setdefault(option.class_name, []).append(option.name)
    found = [
        {"source": "FromClass", "requests": names, **item}
        for class_name, names in by_class.items()
        for item in meta.spec(classes(class_name) or {}).get("config") or ()
    ]
    return found + [
        {"source": "FromClaim", **item}
        for item in requests.wishes(claim).get("config") or ()
        if not item.get("requests") or any(option.is_named(item["requests"]) for option in taken.values())
    ]


def _node_selector(picks: Sequence[Pick], node_name: str) -> JsonObject | None:
    """Return a selector for the nodes that can access all the chosen devices, or None if every node can."""
    term: JsonObject = {}
    for device in (pick.candidate.device for pick in picks):
        if device.place.node or device.offer.get("bindsToNode"):
            term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node_name]}]}
            break
        for own in device.place.selector.get("nodeSelectorTerms") or ():
            for field, listed in _filled(own).items():
                term[field] = [*term.get(field, ()), *(item for item in listed if item not in term.get(field, ()))]
    return {"nodeSelectorTerms": [term]} if term else None


# Binding conditions, for devices that are attached after they are allocated (KEP-5007).


def _true_conditions(claim: JsonObject, result: JsonObject) -> dict[str, JsonObject]:
    return {
        condition["type"]: condition
        for status in meta.status(claim).get("devices") or ()
        if device_id(status) == device_id(result)
        for condition in status.get("conditions") or ()
        if condition.get("status") == "True"
    }


def awaited_conditions(claim: JsonObject) -> list[str]:
    """Return the binding conditions that drivers must still report as True before the pod can be bound."""
    return [
        name
        for result in claims.results(claims.allocation(claim))
        for name in result.get("bindingConditions") or ()
        if name not in _true_conditions(claim, result)
    ]


def binding_failure(claim: JsonObject) -> str:
    """Return a message for the first binding failure that a driver reported, or an empty string if there is none."""
    for result in claims.results(claims.allocation(claim)):
        for name in result.get("bindingFailureConditions") or ():
            if failed := _true_conditions(claim, result).get(name):
                said = f'reason={failed.get("reason", "")}, message="{failed.get("message", "")}"'
                return f"device binding failed: claim={meta.name(claim)}, {said}"
    return ""


def allocated_at(claim: JsonObject) -> float | None:
    stamp = (claims.allocation(claim) or {}).get("allocationTimestamp")
    return parse_rfc3339(stamp) if stamp else None
