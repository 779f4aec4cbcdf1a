"""The PodTopologySpread plugin (KEP-895), which requires or prefers an even spread of pods across domains.

For pods without constraints of their own, `default_selector` derives a selector from their Services and controller.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from argosy.control_plane.scheduler.framework.columns import Ints, Mask, Rows
from argosy.control_plane.scheduler.framework.plugins.base import MAX_SCORE, Reason, Reasons, at_domain, per_domain
from argosy.control_plane.scheduler.framework.plugins.node_affinity import node_affinity_mask
from argosy.control_plane.scheduler.framework.plugins.taint_toleration import hard_taints_tolerated
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.objects.selectors import Selector
from argosy.objects.types import JsonObject
from argosy.scheduling.topology_spread import HARD, HOSTNAME, Constraint, default_constraints

MISMATCH = "node(s) didn't match pod topology spread constraints"
MISSING_LABEL = MISMATCH + " (missing required label)"


@dataclass(frozen=True)
class _Counted:
    constraint: Constraint
    ids: Ints
    skew: Ints
    """For each row, the skew that placing the pod there would cause."""


def _has_all_keys(constraints: list[Constraint], snapshot: Snapshot) -> Mask:
    mask = snapshot.alive.copy()
    for constraint in constraints:
        mask &= snapshot.labels.ids(constraint.topology_key) >= 0
    return mask


def _counted_nodes(constraint: Constraint, base: Mask, affinity: Mask | None, taints: Mask | None) -> Mask:
    """Return the nodes whose pods a constraint counts, given its nodeAffinityPolicy and nodeTaintsPolicy."""
    mask = base
    if constraint.honour_affinity and affinity is not None:
        mask = mask & affinity
    if constraint.honour_taints and taints is not None:
        mask = mask & taints
    return mask


class PodTopologySpread:
    name = "PodTopologySpread"
    weight = 2

    def __init__(self, default_selector: Callable[[JsonObject], Selector], arguments: JsonObject) -> None:
        self._default_selector = default_selector
        is_listed = arguments.get("defaultingType") == "List"
        self._listed: list[JsonObject] | None = arguments.get("defaultConstraints", []) if is_listed else None
        self._has_hard_default = any(item["whenUnsatisfiable"] == HARD for item in self._listed or ())

    def _constraints(self, info: PodInfo, *, hard: bool) -> list[Constraint]:
        found = info.constraints
        if not found and (self._has_hard_default or not hard):
            found = default_constraints(info.pod, self._default_selector(info.pod), self._listed)
        return [constraint for constraint in found if constraint.hard == hard]

    def _skews(self, constraints: list[Constraint], info: PodInfo, snapshot: Snapshot) -> list[_Counted]:
        base = _has_all_keys(constraints, snapshot)
        affinity = node_affinity_mask(info, snapshot)
        taints = hard_taints_tolerated(info, snapshot)
        result = []
        for constraint in constraints:
            counted = _counted_nodes(constraint, base, affinity, taints)
            ids = snapshot.labels.ids(constraint.topology_key)
            pods = snapshot.group_counts(constraint.group, with_deleting=False)
            domains = snapshot.labels.count(constraint.topology_key)
            sums = per_domain(ids[counted], pods[counted], domains)
            present = np.bincount(ids[counted], minlength=domains) > 0
            least = int(sums[present].min()) if present.any() else 0
            if int(present.sum()) < constraint.min_domains:
                least = 0
            own = int(constraint.group.matches(info.pod, snapshot.namespace_labels))
            result.append(_Counted(constraint, ids, at_domain(sums, ids) + own - least))
        return result

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        constraints = self._constraints(info, hard=True)
        if not constraints:
            return None
        mask: Mask = np.ones(snapshot.columns.capacity, np.bool_)
        for item in self._skews(constraints, info, snapshot):
            mask &= (item.ids >= 0) & (item.skew <= item.constraint.max_skew)
        return mask

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        found: Reasons = []
        undecided: Mask = np.ones(len(rows), np.bool_)
        for item in self._skews(self._constraints(info, hard=True), info, snapshot):
            missing = undecided & (item.ids[rows] < 0)
            uneven = undecided & ~missing & (item.skew[rows] > item.constraint.max_skew)
            undecided &= ~(missing | uneven)
            for reason, mask in ((Reason(MISSING_LABEL, False), missing), (Reason(MISMATCH, True), uneven)):
                if mask.any():
                    found.append((reason, rows[mask]))
        return found

    def score(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Ints | None:
        constraints = self._constraints(info, hard=False)
        if not constraints:
            return None
        total: npt.NDArray[np.float64] = np.zeros(len(rows), np.float64)
        required = _has_all_keys([item for item in constraints if not item.default], snapshot)
        counting = required[rows]
        for constraint in constraints:
            domains = snapshot.labels.count(constraint.topology_key)
            if not domains:
                continue  # no node has this key, as is usual for zones in small clusters
            ids = snapshot.labels.ids(constraint.topology_key)
            pods = snapshot.group_counts(constraint.group, with_deleting=False)
            own_ids = ids[rows]
            with_key = own_ids >= 0
            if constraint.topology_key == HOSTNAME:
                size = int(np.count_nonzero(counting))
                counts = pods[rows]
            else:
                # Avoid np.unique, which imports numpy.ma and would delay the first pod by 40 ms. Nodes without the
                # label count as one more domain.
                size = int(np.count_nonzero(np.bincount(own_ids[counting] + 1)))
                affinity, taints = node_affinity_mask(info, snapshot), hard_taints_tolerated(info, snapshot)
                counted = _counted_nodes(constraint, required, affinity, taints)
                counts = at_domain(per_domain(ids[counted], pods[counted], domains), own_ids)
            weight = math.log(size + 2)
            total += np.where(with_key, counts * weight + (constraint.max_skew - 1), 0.0)
        return _normalise(np.rint(total).astype(np.int64), counting)


def _normalise(scores: Ints, counting: Mask) -> Ints | None:
    """Normalise so that fewer matching pods score higher. Rows that lack a required label score 0."""
    counted = scores[counting]
    if not len(counted):
        return None
    low, high = int(counted.min()), int(counted.max())
    if high == 0:
        return np.where(counting, MAX_SCORE, 0)
    return np.where(counting, MAX_SCORE * (high + low - scores) // high, 0)
