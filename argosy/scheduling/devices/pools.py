"""Indexes the devices in ResourceSlices and groups them into the pools that are visible to each node.

Only a pool's newest generation is used, and only once all slices of that generation exist. Upstream: GatherPools in
k8s.io/dynamic-resource-allocation `structured`.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from argosy.objects import meta, quantity
from argosy.objects.types import JsonObject
from argosy.scheduling.node_affinity import selector_matches

PoolId = tuple[str, str]
"""The driver name and pool name."""
DeviceId = tuple[str, str, str]
"""The driver name, pool name and device name."""
Counters = dict[tuple[str, str], int]
"""Counter values in nano units, keyed by counter set name and counter name."""
INCOMPLETE: Final = "being updated"
INVALID: Final = "invalid"


class Place(NamedTuple):
    """The nodes that can access a device: one named node, those matching a selector, or all if both are empty."""

    node: str = ""
    selector_text: str = ""

    @staticmethod
    def of(item: JsonObject) -> Place:
        selector = item.get("nodeSelector")
        return Place(item.get("nodeName") or "", json.dumps(selector, sort_keys=True) if selector else "")

    @property
    def selector(self) -> JsonObject:
        return json.loads(self.selector_text) if self.selector_text else {}


EVERYWHERE: Final = Place()


@dataclass(eq=False)
class Device:
    id: DeviceId
    offer: JsonObject
    """The device's entry in its ResourceSlice."""
    place: Place
    consumes: Counters
    selected_by: dict[str, bool | str] = field(default_factory=dict)
    """A cache of selector results for this device, by CEL expression. A string is an evaluation error."""

    def __str__(self) -> str:
        return "/".join(self.id)

    @property
    def is_shareable(self) -> bool:
        return bool(self.offer.get("allowMultipleAllocations"))

    def attribute(self, name: str) -> tuple[str, object] | None:
        """Return the type and value of a fully qualified attribute, or None. Slices may omit the driver's domain."""
        attributes = self.offer.get("attributes") or {}
        domain, _, short = name.partition("/")
        found = attributes.get(name) or (attributes.get(short) if domain == self.id[0] else None) or {}
        return next(((sort, value) for sort, value in found.items() if value is not None), None)


def device_id(result: JsonObject) -> DeviceId:
    """Return the ID of the device in an allocation result."""
    return result["driver"], result["pool"], result["device"]


def _counters(sets: Iterable[JsonObject] | None, name_field: str) -> Counters:
    return {
        (item[name_field], name): quantity.parse(counter.get("value", 0)).nano
        for item in sets or ()
        for name, counter in (item.get("counters") or {}).items()
    }


class Slice:
    def __init__(self, obj: JsonObject) -> None:
        spec = meta.spec(obj)
        self.name = meta.name(obj)
        self.pool: PoolId = (spec["driver"], spec["pool"]["name"])
        self.generation: int = spec["pool"].get("generation") or 0
        self.count: int = spec["pool"].get("resourceSliceCount") or 0
        self.counter_sets: list[str] = [item["name"] for item in spec.get("sharedCounters") or ()]
        self.counters = _counters(spec.get("sharedCounters"), "name")
        common = None if spec.get("perDeviceNodeSelection") else Place.of(spec)
        self.devices = [
            Device(
                (*self.pool, offer["name"]),
                offer,
                Place.of(offer) if common is None else common,
                _counters(offer.get("consumesCounters"), "counterSet"),
            )
            for offer in spec.get("devices") or ()
        ]
        self.places = frozenset(device.place for device in self.devices) if common is None else frozenset([common])


@dataclass(frozen=True)
class Pool:
    """A resource pool as seen from one node."""

    id: PoolId
    devices: Sequence[Device] = ()
    counters: Mapping[tuple[str, str], int] = field(default_factory=dict)
    consumers: Sequence[Device] = ()
    """All devices that consume the pool's counters, including those on other nodes."""
    state: str = ""
    """INCOMPLETE or INVALID if the pool is unusable, in which case it has no devices. Otherwise empty."""
    detail: str = ""
    needs_binding: bool = False


def _fault(slices: Sequence[Slice], counters: Counters) -> str:
    """Return an inconsistency across slices, which the API server cannot detect, or an empty string."""
    devices = [device for item in slices for device in item.devices]
    sets = [name for item in slices for name in item.counter_sets]
    for sort, names in (("device", [device.id[2] for device in devices]), ("counter set", sets)):
        seen: set[str] = set()
        for name in names:
            if name in seen:
                return f"duplicate {sort} name {name}"
            seen.add(name)
    for counter_set, name in (key for device in devices for key in device.consumes if key not in counters):
        if counter_set not in sets:
            return f"counter set {counter_set} not found"
        return f"counter {name} not found in counter set {counter_set}"
    return ""


def _pool(slices: Sequence[Slice], places: frozenset[Place]) -> Pool | None:
    """Build a pool as seen from `places`, or return None if a newer generation no longer covers them."""
    near = [item for item in slices if item.places & places or item.counter_sets]
    newest = max(near, key=lambda item: item.generation)
    whole = [item for item in near if item.generation == newest.generation]
    if len(whole) != newest.count:
        if any(item.generation > newest.generation for item in slices):
            return None
        whole = [item for item in slices if item.generation == newest.generation]
        if len(whole) != newest.count:
            return Pool(newest.pool, state=INCOMPLETE, detail=f"it has {len(whole)} of {newest.count} slices")
    counters = {key: value for item in whole for key, value in item.counters.items()}
    if fault := _fault(whole, counters):
        return Pool(newest.pool, state=INVALID, detail=fault)
    offered = [device for item in sorted(whole, key=lambda item: item.name) for device in item.devices]
    devices = [device for device in offered if device.place in places]
    needs_binding = any(device.offer.get("bindingConditions") for device in devices)
    consumers = [device for device in offered if device.consumes]
    return Pool(newest.pool, devices, counters, consumers, needs_binding=needs_binding)


class Pools:
    """All ResourceSlices, indexed by pool and by the nodes that can access them, for fast lookups by node."""

    def __init__(self) -> None:
        self._slices: dict[str, Slice] = {}
        self._by_pool: dict[PoolId, dict[str, Slice]] = {}
        self._by_place: dict[Place, dict[str, Slice]] = {}
        self._views: dict[PoolId, dict[frozenset[Place], Pool | None]] = {}
        self.selectors: dict[Place, JsonObject] = {}
        """The parsed node selector of each `Place` that has one."""

    def put(self, obj: JsonObject) -> set[Place]:
        """Add or update a ResourceSlice, and return the sets of nodes that the change may affect."""
        felt, new = self.remove(meta.name(obj)), Slice(obj)
        self._slices[new.name] = new
        self._by_pool.setdefault(new.pool, {})[new.name] = new
        self._views.pop(new.pool, None)
        for place in new.places:
            self._by_place.setdefault(place, {})[new.name] = new
            if place.selector_text:
                self.selectors[place] = place.selector
        return felt | self.places_of(new.pool)

    def remove(self, name: str) -> set[Place]:
        old = self._slices.pop(name, None)
        if old is None:
            return set()
        felt = self.places_of(old.pool)
        self._views.pop(old.pool, None)
        del self._by_pool[old.pool][name]
        if not self._by_pool[old.pool]:
            del self._by_pool[old.pool]
        for place in old.places:
            del self._by_place[place][name]
            if not self._by_place[place]:
                del self._by_place[place]
                self.selectors.pop(place, None)
        return felt

    def places_of(self, pool: PoolId) -> set[Place]:
        return {place for item in self._by_pool.get(pool, {}).values() for place in item.places}

    def has_own(self, node_name: str) -> bool:
        """Return whether any slice or device names this node in its nodeName."""
        return Place(node_name) in self._by_place

    def of_node(self, node_name: str, labels: Mapping[str, str]) -> list[Pool]:
        """Return the node's pools in the order to try them. Pools with binding conditions come last."""
        places = [place for place, wanted in self.selectors.items() if selector_matches(wanted, labels, node_name)]
        reached: dict[PoolId, set[Place]] = {}
        for place in (EVERYWHERE, Place(node_name), *places):
            for item in self._by_place.get(place, {}).values():
                reached.setdefault(item.pool, set()).add(place)
        found = [self._view(pool, frozenset(at)) for pool, at in reached.items()]
        return sorted(filter(None, found), key=lambda pool: (pool.needs_binding, pool.id))

    def _view(self, pool: PoolId, places: frozenset[Place]) -> Pool | None:
        views = self._views.setdefault(pool, {})
        if places not in views:
            views[places] = _pool(list(self._by_pool[pool].values()), places)
        return views[places]
