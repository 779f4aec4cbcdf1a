"""One decision: which node a pod goes to, or why to none. Upstream calls it the scheduling cycle.

`decide` has two phases: filters rule nodes out, then scores rank those that are left. The scheduler asks it for each
pod. Preemption and the node autoscaler need the filters only, on a cluster as it might be, and ask `feasible`. Pure:
the snapshot, the rules and a random number for ties decide.

- A node is ruled out by the first filter that objects, and is told of by that one alone. So the order of
  `Profile.filters` is part of what users read.
- Why nodes were ruled out is asked afterwards (`rejections`), and only when none was left: reasons are looked up node
  by node, while a filter is one vector operation over all of them.
- Once no node is left, further filters are not asked. One of `Misfit.plugins` has to change its mind before the pod
  can fit, and the queue wakes it for what concerns those.
- All nodes are looked at. Upstream stops at a sample of large clusters, as it asks node by node; here only a profile
  that sets percentageOfNodesToScore ranks a sample.
- The nominated node is taken whenever the pod fits there, whatever others score: pods were evicted from it for this
  one.

Message forms: `FitError` in pkg/scheduler/framework/types.go.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from argosy.control_plane.scheduler.framework.columns import Ints, Mask, Rows
from argosy.control_plane.scheduler.framework.plugins import Profile
from argosy.control_plane.scheduler.framework.plugins.base import Reasons
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.host import Rng

NO_NODES = "no nodes available to schedule pods"
MIN_SAMPLE = 100


@dataclass(frozen=True)
class Rejection:
    """Why one rule ruled nodes out."""

    plugin: str
    reasons: Reasons


@dataclass(frozen=True)
class Misfit:
    """No node was left."""

    nodes: int
    rejections: tuple[Rejection, ...] = ()
    outside: Rows | None = None
    """Rows that pass every filter and are ruled out by the caller's `within` alone: it knows the reasons."""

    @property
    def plugins(self) -> tuple[str, ...]:
        """The rules that ruled nodes out: only what concerns them can make the pod fit."""
        return tuple(rejection.plugin for rejection in self.rejections)

    def message(self, preemption: str = "") -> str:
        """`preemption`: what trying to make room came to."""
        if not self.nodes:
            return NO_NODES
        counts: Counter[str] = Counter()
        for rejection in self.rejections:
            for reason, rows in rejection.reasons:
                if not reason.counted:
                    text = f"0/{self.nodes} nodes are available: {reason.text}."
                    return f"{text} preemption: {preemption}" if preemption else text
                counts[reason.text] += len(rows)
        text = available(self.nodes, counts)
        return f"{text} preemption: {preemption}" if preemption else text


def available(nodes: int, counts: Counter[str]) -> str:
    listed = ", ".join(sorted(f"{count} {text}" for text, count in counts.items()))
    return f"0/{nodes} nodes are available: {listed}."


@dataclass(frozen=True)
class Placement:
    """The node, and what the decision had at hand anyway: only who asks for reasons pays for them."""

    node_name: str
    fitting: Rows
    ruled_out: Sequence[tuple[int, Rows]]
    """As `feasible` gives it."""
    points: Sequence[tuple[str, Ints]] = ()
    """What each rule gave each of `fitting`, weighted; nothing where there was no choice."""
    chosen: int = 0
    """The node's place in each of `points`."""

    @property
    def scores(self) -> dict[str, int]:
        """What each rule gave the node."""
        return self._scores(self.chosen)

    def best(self, most: int) -> list[tuple[int, dict[str, int]]]:
        """Rows with their scores: the node's, then those that came closest."""
        if not self.points:
            return []
        total = np.sum([points for _, points in self.points], axis=0)
        others = [int(at) for at in np.argsort(-total, kind="stable")[:most] if at != self.chosen]
        return [(int(self.fitting[at]), self._scores(at)) for at in (self.chosen, *others)[:most]]

    def _scores(self, at: int) -> dict[str, int]:
        return {name: int(points[at]) for name, points in self.points}


def feasible(info: PodInfo, snapshot: Snapshot, profile: Profile) -> tuple[Mask, list[tuple[int, Rows]]]:
    """Rows where the pod may go, and for each rule (by its place) the rows that it ruled out first."""
    left = snapshot.alive.copy()
    ruled_out: list[tuple[int, Rows]] = []
    for place, plugin in enumerate(profile.filters):
        mask = plugin.filter(info, snapshot)
        if mask is None:
            continue
        failed = left & ~mask
        if failed.any():
            ruled_out.append((place, np.flatnonzero(failed)))
            left &= mask
            if not left.any():
                break
    return left, ruled_out


def rejections(
    info: PodInfo, snapshot: Snapshot, profile: Profile, ruled_out: Sequence[tuple[int, Rows]]
) -> tuple[Rejection, ...]:
    """The reasons of what `feasible` ruled out."""
    return tuple(
        Rejection(profile.filters[place].name, profile.filters[place].explain(info, snapshot, failed))
        for place, failed in ruled_out
    )


def decide(
    info: PodInfo,
    snapshot: Snapshot,
    profile: Profile,
    rng: Rng,
    *,
    within: Mask | None = None,
    nominated: str = "",
) -> Placement | Misfit:
    """`within`: rows beyond which nothing is taken. `nominated`: the node where room was made for this pod."""
    left, ruled_out = feasible(info, snapshot, profile)
    outside = None if within is None else np.flatnonzero(left & ~within)
    if within is not None:
        left = left & within
    rows = np.flatnonzero(left)
    if not len(rows):
        return Misfit(len(snapshot), rejections(info, snapshot, profile, ruled_out), outside)
    row = snapshot.rows.get(nominated)
    if row is not None and left[row]:
        return Placement(nominated, rows, ruled_out)
    if profile.percentage and len(rows) > (most := max(MIN_SAMPLE, len(snapshot) * profile.percentage // 100)):
        rows = np.roll(rows, rng.randrange(len(rows)))[:most]
    if len(rows) == 1:
        return Placement(snapshot.names[int(rows[0])], rows, ruled_out)
    total: Ints = np.zeros(len(rows), np.int64)
    parts: list[tuple[str, Ints]] = []
    for plugin in profile.scores:
        scores = plugin.score(info, snapshot, rows)
        if scores is not None:
            weighted = scores * plugin.weight
            total += weighted
            parts.append((plugin.name, weighted))
    best = np.flatnonzero(total == total.max())
    chosen = int(best[rng.randrange(len(best))]) if len(best) > 1 else int(best[0])
    return Placement(snapshot.names[int(rows[chosen])], rows, ruled_out, parts, chosen)
