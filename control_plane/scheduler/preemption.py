"""Preemption: chooses a node and the lower-priority pods to evict from it, so that an unschedulable pod fits.

Upstream: pkg/scheduler/framework/preemption. The code is pure, except that it temporarily removes pods from the
snapshot while it tries a node.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

import numpy as np

from argosy.control_plane.scheduler.framework import cycle
from argosy.control_plane.scheduler.framework.columns import Mask
from argosy.control_plane.scheduler.framework.cycle import Misfit
from argosy.control_plane.scheduler.framework.plugins import Profile
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.objects import conditions, meta, selectors
from argosy.objects.selectors import SelectorError
from argosy.objects.types import JsonObject

NO_START = "~"
"""The start time of a pod that has not started. It sorts after every timestamp, so the pod counts as youngest."""
PREEMPTED = "PreemptionByScheduler"
"""The reason of a victim's DisruptionTarget condition."""
TERMINATING = "not eligible due to a terminating pod on the nominated node."
NEVER = "not eligible due to preemptionPolicy=Never."
NO_VICTIMS = "No preemption victims found for incoming pod"
NOT_HELPFUL = "Preemption is not helpful for scheduling"

Budgets = Callable[[str], Sequence[JsonObject]]
"""Returns the PodDisruptionBudgets of a namespace."""


@dataclass(frozen=True)
class Search:
    """How many candidate nodes to look for: `percent` of the nodes, but at least `least`."""

    percent: int = 10
    least: int = 100

    @staticmethod
    def of(arguments: JsonObject) -> Search:
        """Build the limits from the DefaultPreemption plugin's arguments."""
        return Search(
            arguments.get("minCandidateNodesPercentage", Search.percent),
            arguments.get("minCandidateNodesAbsolute", Search.least),
        )


@dataclass(frozen=True)
class Candidate:
    node_name: str
    victims: tuple[PodInfo, ...]
    """The pods to evict, highest priority first."""
    violations: int
    """The number of victims whose eviction violates a PDB."""

    def rank(self) -> tuple[object, ...]:
        """Return a sort key, lowest best: PDB violations, then the victims' priority and number, then their age."""
        highest = self.victims[0].priority
        earliest = min(_start_time(victim) for victim in self.victims if victim.priority == highest)
        return (
            self.violations,
            highest,
            # Shift priorities above zero, or many victims with negative priority would look better than a few.
            sum(victim.priority + (1 << 31) for victim in self.victims),
            len(self.victims),
            _Reversed(earliest),
        )


@dataclass(frozen=True, order=False)
class _Reversed:
    """A string that sorts in reverse order."""

    text: str

    def __lt__(self, other: _Reversed) -> bool:
        return self.text > other.text


def _start_time(info: PodInfo) -> str:
    return str(meta.status(info.pod).get("startTime") or NO_START)


def importance(info: PodInfo) -> tuple[int, str, str]:
    """Return a sort key that puts the most important pod first: highest priority, then earliest start."""
    return -info.priority, _start_time(info), info.key


def not_eligible(info: PodInfo, nominated: str, snapshot: Snapshot) -> str:
    """Return why the pod may not preempt others now, or "" if it may."""
    if info.spec.get("preemptionPolicy") == "Never":
        return NEVER
    for other in snapshot.pods_on(nominated) if nominated else ():
        if other.deleting and other.priority < info.priority and _was_preempted(other):
            return TERMINATING
    return ""


def _was_preempted(info: PodInfo) -> bool:
    """Return whether the scheduler preempted a pod, as opposed to it terminating for another reason."""
    target = conditions.get(info.pod, "DisruptionTarget")
    return target is not None and target.get("status") == "True" and target.get("reason") == PREEMPTED


def _helpful(misfit: Misfit, snapshot: Snapshot) -> Mask:
    """Return the rows where evicting pods could help."""
    mask = snapshot.alive.copy()
    for rejection in misfit.rejections:
        for reason, rows in rejection.reasons:
            if not reason.evictable:
                mask[rows] = False
    return mask


def could_help(node_name: str, misfit: Misfit, snapshot: Snapshot) -> bool:
    row = snapshot.rows.get(node_name)
    return row is not None and bool(_helpful(misfit, snapshot)[row])


@contextmanager
def _without(snapshot: Snapshot, pods: Sequence[PodInfo], node_name: str) -> Iterator[None]:
    for other in pods:
        snapshot.remove_pod(other.uid)
    try:
        yield
    finally:
        for other in pods:
            snapshot.put_pod(other, node_name)


def _budget_left(pods: Sequence[PodInfo], budgets: Budgets) -> dict[str, bool]:
    """Return, by UID, whether each pod can be evicted without violating a PDB if all are evicted in order."""
    left: dict[str, int] = {}
    result: dict[str, bool] = {}
    for info in pods:
        broken = False
        for budget in budgets(info.namespace):
            try:
                selector = selectors.from_object(meta.spec(budget).get("selector"))
            except SelectorError:
                continue
            if selector.everything or not selector.matches(meta.labels(info.pod)):
                continue
            if meta.name(info.pod) in (meta.status(budget).get("disruptedPods") or {}):
                continue
            key = meta.key(budget)
            left.setdefault(key, int(meta.status(budget).get("disruptionsAllowed") or 0))
            left[key] -= 1
            broken = broken or left[key] < 0
        result[info.uid] = not broken
    return result


def candidate(info: PodInfo, row: int, snapshot: Snapshot, profile: Profile, budgets: Budgets) -> Candidate | None:
    """Select the fewest and least important victims on a node, or return None if preemption does not help."""
    name = snapshot.names[row]
    lower = [other for other in snapshot.pods_on(name) if other.priority < info.priority]
    if not lower:
        return None
    lower.sort(key=importance)
    within = _budget_left(lower, budgets)

    def fits() -> bool:
        left, _ = cycle.feasible(info, snapshot, profile)
        return bool(left[row])

    victims: list[PodInfo] = []
    with _without(snapshot, lower, name):
        if not fits():
            return None
        # Try to spare the pods whose eviction would violate a PDB first, then the others by importance.
        for other in sorted(lower, key=lambda pod: within[pod.uid]):
            snapshot.put_pod(other, name)
            if not fits():
                snapshot.remove_pod(other.uid)
                victims.append(other)
    victims.sort(key=importance)
    return Candidate(name, tuple(victims), sum(not within[victim.uid] for victim in victims)) if victims else None


def candidates(
    info: PodInfo, misfit: Misfit, snapshot: Snapshot, profile: Profile, budgets: Budgets, search: Search
) -> tuple[list[Candidate], str]:
    """Return the candidate nodes for preemption, with a message that explains why if there are none."""
    helpful = _helpful(misfit, snapshot)
    rows = np.flatnonzero(helpful)
    most = max(search.least, len(rows) * search.percent // 100, 1)
    found: list[Candidate] = []
    for row in rows:
        if not any(other.priority < info.priority for other in snapshot.pods_on(snapshot.names[int(row)])):
            continue
        own = candidate(info, int(row), snapshot, profile, budgets)
        if own is not None:
            found.append(own)
        if len(found) >= most and any(not item.violations for item in found):
            break
    if found:
        return found, ""
    counts: Counter[str] = Counter()
    if len(rows):
        counts[NO_VICTIMS] = len(rows)
    if misfit.nodes - len(rows):
        counts[NOT_HELPFUL] = misfit.nodes - len(rows)
    return [], cycle.available(misfit.nodes, counts)
