"""Parses a ResourceClaim's requests and finds the candidate devices for each on one node."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.scheduling.devices import capacity, claims
from argosy.scheduling.devices.pools import Device, Pool
from argosy.scheduling.devices.usage import Usage

REMEMBERED_EXPRESSIONS: Final = 64
"""The maximum number of CEL selector results cached per device."""
NOT_SELECTED: Final = "not selected"
TOO_SMALL: Final = "too small"
TAINTED: Final = "tainted"
IN_USE: Final = "in use"

Evaluate = Callable[[str, str, JsonObject], bool | str]
"""Takes (expression, driver, device) and returns whether the CEL expression matches, or an error message."""


class AllocationError(Exception):
    """An allocation failure that waiting for free devices will not fix. The message is meant for the pod's owner."""


@dataclass(frozen=True)
class Cluster:
    """The cluster-wide inputs to allocation, besides the node's pools."""

    classes: Callable[[str], JsonObject | None]
    usage: Usage
    evaluate: Evaluate


class Option(NamedTuple):
    """An exact request, or one subrequest from a request's `firstAvailable` list."""

    name: str
    """The name as `request` or `request/subrequest`."""
    spec: JsonObject
    rank: int | None = None
    """The index in `firstAvailable`, or None for an exact request."""

    @property
    def class_name(self) -> str:
        return str(self.spec.get("deviceClassName") or "")

    @property
    def wants_all(self) -> bool:
        return self.spec.get("allocationMode") == "All"

    @property
    def is_admin(self) -> bool:
        return bool(self.spec.get("adminAccess"))

    def is_named(self, names: Sequence[str] | None) -> bool:
        """Return whether a constraint's or configuration's `requests` cover this request. An empty list does."""
        return not names or self.name in names or self.name.partition("/")[0] in names


class Candidate(NamedTuple):
    device: Device
    pool: Pool
    share: capacity.Share
    obstacle: str = ""
    """Why the request cannot use this device, regardless of the pod's other devices. Empty if it can."""
    error: str = ""
    """A selector's evaluation error. It fails the allocation only if the search reaches this device."""


def wishes(claim: JsonObject) -> JsonObject:
    return meta.spec(claim).get("devices") or {}


def requests_of(claim: JsonObject) -> Iterator[list[Option]]:
    """Yield, for each of the claim's requests, its alternatives (`exactly` or `firstAvailable`), best first."""
    for request in wishes(claim).get("requests") or ():
        listed = request.get("firstAvailable") or ()
        options = [Option(f"{request['name']}/{item['name']}", item, rank) for rank, item in enumerate(listed)]
        yield options or [Option(request["name"], request.get("exactly") or {})]


def missing_class(claim: JsonObject, classes: Callable[[str], JsonObject | None]) -> str:
    """Return an error message for the first DeviceClass in the claim that does not exist, or an empty string."""
    for option in (option for options in requests_of(claim) for option in options):
        if classes(option.class_name) is None:
            return f"request {option.name}: device class {option.class_name} does not exist"
    return ""


def candidates(claim: JsonObject, option: Option, pools: Sequence[Pool], cluster: Cluster) -> Iterator[Candidate]:
    """Yield each device in the pools as a candidate for one (sub)request, with the reason if it is unusable."""
    of_class = meta.spec(cluster.classes(option.class_name) or {})
    selectors = [
        (f"{owner}: selector #{index}", (selector.get("cel") or {}).get("expression", ""))
        for owner, spec in ((f"class {option.class_name}", of_class), (f"claim {meta.key(claim)}", option.spec))
        for index, selector in enumerate(spec.get("selectors") or ())
    ]
    asked: Mapping[str, object] = (option.spec.get("capacity") or {}).get("requests") or {}
    for pool in pools:
        for device in pool.devices:
            selected = _is_selected(device, selectors, cluster.evaluate)
            if selected is False:
                yield Candidate(device, pool, {}, NOT_SELECTED)
                continue
            share = capacity.share_of(device, asked) if asked or device.is_shareable else {}
            obstacle = _obstacle(option, device, share, cluster.usage)
            yield Candidate(device, pool, share or {}, obstacle, "" if selected is True else str(selected))


def _is_selected(device: Device, selectors: Sequence[tuple[str, str]], evaluate: Evaluate) -> bool | str:
    for where, expression in selectors:
        said = device.selected_by.get(expression)
        if said is None:
            if len(device.selected_by) >= REMEMBERED_EXPRESSIONS:
                device.selected_by.clear()
            said = device.selected_by[expression] = evaluate(expression, device.id[0], device.offer)
        if said is not True:
            return said and f"{where}: {said}"
    return True


def _obstacle(option: Option, device: Device, share: capacity.Share | None, usage: Usage) -> str:
    if share is None:
        return TOO_SMALL
    if not option.is_admin and (device.id in usage.whole or (device.id in usage.shares and not device.is_shareable)):
        return IN_USE
    if device.is_shareable and not capacity.has_room(device, share, usage.consumed(device.id)):
        return IN_USE
    return TAINTED if untolerated(device, option) else ""


def untolerated(device: Device, option: Option) -> JsonObject | None:
    """Return the device's first NoSchedule or NoExecute taint that the option does not tolerate, or None."""
    for taint in device.offer.get("taints") or ():
        if taint.get("effect") in ("NoSchedule", "NoExecute") and not any(
            claims.tolerates(toleration, taint) for toleration in option.spec.get("tolerations") or ()
        ):
            return dict(taint)
    return None
