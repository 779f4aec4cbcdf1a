"""The DynamicResources plugin, which selects nodes where a pod's ResourceClaims have or can get their devices.

Allocation is a search on each node. Results are cached for claims with identical requests, such as those from one
template, and a node is searched again only after its devices change. A pod then costs only the few nodes on which
others were just placed. Nodes without local devices that reach the same shared ones are searched once as a group.
"""

from __future__ import annotations

import json
from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

import numpy as np

from argosy.control_plane.scheduler.framework.columns import Ints, Mask, Rows
from argosy.control_plane.scheduler.framework.device_claims import PodDevices, devices_of
from argosy.control_plane.scheduler.framework.device_inventory import DeviceInventory
from argosy.control_plane.scheduler.framework.plugins.base import Reason, Reasons, normalise
from argosy.control_plane.scheduler.framework.plugins.node_affinity import selector_mask
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.objects import meta
from argosy.objects.durations import parse_go
from argosy.objects.types import JsonObject
from argosy.scheduling.devices import allocation, allocator, claims, requests
from argosy.scheduling.devices.pools import INVALID
from argosy.scheduling.devices.requests import AllocationError

FILTER_TIMEOUT_S: Final = 10.0
BINDING_TIMEOUT_S: Final = 600.0
MAX_HOLD_S: Final = 2.0
"""How long one pod's search may block all others. Its next attempt resumes where this one stopped."""
KEPT_WISHES: Final = 64
NOT_SIMULATED: Final = "pods with resource claims are not simulated"
# A node's outcome is its score or one of these codes.
FAILED: Final = -1
"""The search failed with an error. The node passes the filter, but fails the attempt if it remains feasible."""
NO_DEVICES: Final = -2
INVALID_POOLS: Final = -3
ELSEWHERE: Final = -4
LEFT_OVER: Final = -5
REASONS: Final = {
    NO_DEVICES: "cannot allocate all claims",
    INVALID_POOLS: "invalid resource pools were encountered",
    ELSEWHERE: "resourceclaim not available on the node",
    LEFT_OVER: "cannot schedule extended resource claim",
}


@dataclass
class Plan:
    """The claim writes that must happen before a pod is bound."""

    allocated: list[JsonObject]
    """The claims that are already allocated and only need a reservation."""
    allocations: list[tuple[JsonObject, JsonObject]] = field(default_factory=list)
    """Claims with their new allocations. The one for extended resources comes last and has no name yet."""
    mappings: list[JsonObject] = field(default_factory=list)
    """The mappings from containers to the requests of the extended resource claim."""


class NoDevices:
    """A stand-in for callers without device data, such as the node autoscaler.

    It rejects every node for a pod with claims, so no node is added for such a pod or removed from under it.
    """

    name = "DynamicResources"

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        return np.zeros(snapshot.columns.capacity, np.bool_) if claims.has_claims(info.pod) else None

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        return [(Reason(NOT_SIMULATED, evictable=False, counted=False), rows)]


class DynamicResources:
    name = "DynamicResources"
    weight = 2

    def __init__(self, inventory: DeviceInventory, arguments: JsonObject) -> None:
        self._inventory = inventory
        self._host = inventory.host
        # The timeout is converted to steps, so that a search's result does not depend on the machine's load.
        share = parse_go(arguments.get("filterTimeout", "0")) / FILTER_TIMEOUT_S
        self._max_steps = int(allocator.MAX_STEPS * min(share or 1.0, 1.0))
        self.binding_timeout_s = parse_go(arguments.get("bindingTimeout", "0")) or BINDING_TIMEOUT_S
        self._known: OrderedDict[str, tuple[Ints, Ints]] = OrderedDict()
        """The cache of search results by claim requests: each node's stamp at search time, and its outcome."""

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        """Return the rows where the pod's claims can be satisfied. Raises AllocationError if the search times out."""
        found = devices_of(info, self._inventory)
        return None if found is None else self._outcomes(info, found, snapshot) >= FAILED

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        found = devices_of(info, self._inventory) or PodDevices()
        if found.problem:
            return [(Reason(found.problem, evictable=False, counted=False), rows)]
        outcomes = self._outcomes(info, found, snapshot)[rows]
        return [(Reason(REASONS[code], evictable=False), rows[outcomes == code]) for code in np.unique(outcomes)]

    def score(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Ints | None:
        found = devices_of(info, self._inventory)
        return None if found is None else normalise(np.maximum(self._outcomes(info, found, snapshot)[rows], 0))

    def plan(self, info: PodInfo, snapshot: Snapshot, node_name: str, fitting: Rows) -> Plan | None:
        """Allocate devices on the chosen node, and return the writes to make, or None if there are none.

        Raises AllocationError if allocation fails there, or has failed with an error on any node in `fitting`.
        """
        found = devices_of(info, self._inventory)
        if found is None:
            return None
        failed = fitting[self._outcomes(info, found, snapshot)[fitting] == FAILED]
        row = int(failed[0]) if len(failed) else snapshot.rows[node_name]
        plan, waiting = Plan(found.allocated), list(found.waiting)
        if lacking := [name for name in found.resources if not snapshot.allocatable(name)[row]]:
            claim, plan.mappings = found.extended_claim(info, lacking)
            waiting.append(claim)
        picks = self._allocate(waiting, snapshot, row)
        if picks is None or len(failed):
            raise AllocationError("claim allocation not found for node")
        classes, new_id = self._inventory.cluster.classes, self._host.rng.uuid
        for claim, own in zip(waiting, picks, strict=True):
            plan.allocations.append((claim, allocation.of_picks(claim, own, node_name, classes, new_id)))
        return plan if plan.allocated or plan.allocations else None

    def unusable(self, found: PodDevices, snapshot: Snapshot, rows: Rows) -> list[JsonObject]:
        """Return the allocated claims that are unavailable on at least one of these nodes."""
        return [claim for claim in found.allocated if not self._reach(claim, snapshot)[rows].all()]

    def _reach(self, claim: JsonObject, snapshot: Snapshot) -> Mask:
        since = allocation.allocated_at(claim)
        is_late = since is not None and self._host.clock.now() >= since + self.binding_timeout_s
        if allocation.binding_failure(claim) or (is_late and allocation.awaited_conditions(claim)):
            return np.zeros(snapshot.columns.capacity, np.bool_)
        selector = (claims.allocation(claim) or {}).get("nodeSelector")
        return selector_mask(selector, snapshot) if selector else snapshot.alive

    def _outcomes(self, info: PodInfo, found: PodDevices, snapshot: Snapshot) -> Ints:
        if found.problem or found.left_over:
            return np.full(snapshot.columns.capacity, LEFT_OVER, np.int64)
        outcomes = np.zeros(snapshot.columns.capacity, np.int64)
        left = snapshot.alive.copy()
        for claim in found.allocated:
            left &= self._reach(claim, snapshot)
        outcomes[~left] = ELSEWHERE
        # A node that provides an extended resource through a device plugin needs no claim for it.
        lacks = {name: snapshot.allocatable(name) == 0 for name in found.resources}
        while left.any():
            row, alike = int(left.argmax()), left.copy()
            for mask in lacks.values():
                alike &= mask == mask[row]
            lacking = [name for name, mask in lacks.items() if mask[row]]
            waiting = [*found.waiting, found.extended_claim(info, lacking)[0]] if lacking else found.waiting
            if waiting:
                outcomes[alike] = self._searched(waiting, snapshot, alike)[alike]
            left &= ~alike
        return outcomes

    def _searched(self, waiting: Sequence[JsonObject], snapshot: Snapshot, wanted: Mask) -> Ints:
        """Return outcomes that are current for at least the `wanted` rows. Raises AllocationError on a timeout."""
        stamps = self._inventory.stamps(lambda selector: selector_mask(selector, snapshot))
        key = json.dumps([{**requests.wishes(claim), "config": None} for claim in waiting])
        known = self._known.pop(key, None)
        if known is None or len(known[0]) != len(stamps):
            known = np.full(len(stamps), -1, np.int64), np.zeros(len(stamps), np.int64)
        seen, outcomes = self._known[key] = known
        if len(self._known) > KEPT_WISHES:
            self._known.popitem(last=False)
        stale = np.flatnonzero(wanted & (seen != stamps))
        deadline_s = self._host.clock.monotonic() + MAX_HOLD_S
        for rows in self._groups(stale, snapshot) if len(stale) else ():
            if self._host.clock.monotonic() > deadline_s:
                raise AllocationError(f"node {snapshot.names[rows[0]]}: timed out trying to allocate devices")
            outcomes[rows], seen[rows] = self._outcome(waiting, snapshot, int(rows[0])), stamps[rows]
        return outcomes

    def _groups(self, rows: Rows, snapshot: Snapshot) -> list[Rows]:
        """Group the rows into nodes that have access to the same devices."""
        own = self._inventory.has_own[rows]
        groups, rows = list(rows[own].reshape(-1, 1)), rows[~own]
        if not len(rows):
            return groups
        kinds = np.zeros(len(rows), np.intp)
        for selector in self._inventory.pools.selectors.values():
            kinds = np.unique(2 * kinds + selector_mask(selector, snapshot)[rows], return_inverse=True)[1]
        return groups + [rows[kinds == kind] for kind in range(int(kinds.max()) + 1)]

    def _outcome(self, waiting: Sequence[JsonObject], snapshot: Snapshot, row: int) -> int:
        try:
            picks = self._allocate(waiting, snapshot, row)
        except AllocationError:
            return FAILED
        if picks is not None:
            return sum(map(allocation.preference, picks))
        pools = self._inventory.pools.of_node(snapshot.names[row], meta.labels(snapshot.node(row)))
        return INVALID_POOLS if any(pool.state == INVALID for pool in pools) else NO_DEVICES

    def _allocate(
        self, waiting: Sequence[JsonObject], snapshot: Snapshot, row: int
    ) -> list[list[allocator.Pick]] | None:
        """Pick devices for the claims on one node, or return None. Raises AllocationError on an error or timeout."""
        name = snapshot.names[row]
        pools = self._inventory.pools.of_node(name, meta.labels(snapshot.node(row)))
        try:
            return allocator.allocate(waiting, pools, self._inventory.cluster, self._max_steps)
        except allocator.TooManySteps:
            raise AllocationError(f"node {name}: timed out trying to allocate devices") from None
