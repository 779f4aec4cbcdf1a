"""NodeResourcesFit: what the pod requests must be left; of the nodes where it is, a strategy says which are best."""

from __future__ import annotations

from argosy.control_plane.scheduler.framework.columns import Ints, Mask, Rows
from argosy.control_plane.scheduler.framework.plugins.allocation import Strategy
from argosy.control_plane.scheduler.framework.plugins.base import Reason, Reasons
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.kinds.resource_lists import is_extended
from argosy.objects.types import JsonObject
from argosy.scheduling import fit
from argosy.scheduling.resources import PODS, Amounts


class NodeResourcesFit:
    name = "NodeResourcesFit"
    weight = 1

    def __init__(self, arguments: JsonObject) -> None:
        self._strategy = Strategy(arguments.get("scoringStrategy", {}))
        self._ignored = frozenset(arguments.get("ignoredResources", ()))
        self._ignored_groups = frozenset(arguments.get("ignoredResourceGroups", ()))

    def _needs(self, info: PodInfo) -> Amounts:
        """Without the extended resources that somebody else keeps count of."""
        if not self._ignored and not self._ignored_groups:
            return info.requests
        return {
            name: amount
            for name, amount in info.requests.items()
            if not (is_extended(name) and (name in self._ignored or name.partition("/")[0] in self._ignored_groups))
        }

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        mask = snapshot.pod_counts < snapshot.allocatable(PODS)
        for resource, amount in self._needs(info).items():
            if amount > 0 and resource != PODS:
                mask &= snapshot.requested_column(resource) + amount <= snapshot.allocatable(resource)
        return mask

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        """A node that lacks several resources is named under each."""
        found: Reasons = []
        full = snapshot.pod_counts[rows] >= snapshot.allocatable(PODS)[rows]
        if full.any():
            found.append((Reason(fit.TOO_MANY_PODS, evictable=True), rows[full]))
        for resource, amount in self._needs(info).items():
            if amount <= 0 or resource == PODS:
                continue
            allocatable = snapshot.allocatable(resource)[rows]
            lacking = snapshot.requested_column(resource)[rows] + amount > allocatable
            never = allocatable < amount
            for evictable, mask in ((True, lacking & ~never), (False, lacking & never)):
                if mask.any():
                    found.append((Reason(fit.insufficient(resource), evictable), rows[mask]))
        return found

    def score(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Ints | None:
        return self._strategy.score(info, snapshot, rows)
