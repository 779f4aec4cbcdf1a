"""The scheduling cycle: choose a node for one pod, or explain why none fits.

`decide` runs the filter plugins, then ranks the remaining nodes with the score plugins. Preemption and the node
autoscaler need only the filters, on a hypothetical cluster, and call `feasible`. The code is pure: the result depends
only on the snapshot, the plugins and a random number for ties.

- A node is reported only under the first filter that rejects it, so the order of `Profile.filters` is visible to
  users.
- Reasons are computed afterwards (`rejections`), and only if no node is left. They can take work per node, while a
  filter is one vector operation over all nodes.
- Once no node is left, the remaining filters are skipped. One of `Misfit.plugins` must change its verdict before the
  pod can fit, so the queue retries the pod on events that concern those plugins.
- All nodes are filtered. Upstream evaluates node by node and so stops at a sample of a large cluster; here a sample
  is scored only if the profile sets percentageOfNodesToScore.
- The nominated node is chosen whenever the pod fits there, regardless of scores, because pods were evicted from it
  for this one.

Messages follow `FitError` in pkg/scheduler/framework/types.go.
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
    """The reasons for which one filter plugin rejected nodes."""

    plugin: str
    reasons: Reasons


@dataclass(frozen=True)
class Misfit:
    """The result of a cycle in which no node fits, like upstream's FitError."""

    nodes: int
    rejections: tuple[Rejection, ...] = ()
    outside: Rows | None = None
    """The rows of nodes that pass every filter but that the caller of `decide` excluded, or None if it excluded none.
    """

    @property
    def plugins(self) -> tuple[str, ...]:
        """The plugins that rejected nodes. Only events that concern them can make the pod fit."""
        return tuple(rejection.plugin for rejection in self.rejections)

    def message(self, preemption: str = "") -> str:
        """Return the FailedScheduling message. `preemption` describes the outcome of preemption, if any."""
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
    """The chosen node, with the cycle's intermediate results, from which an explanation can be built on demand."""

    node_name: str
    fitting: Rows
    ruled_out: Sequence[tuple[int, Rows]]
    """The rows that each filter rejected, as `feasible` returns them."""
    points: Sequence[tuple[str, Ints]] = ()
    """Each plugin's weighted scores for the rows of `fitting`. Empty if no scoring was needed."""
    chosen: int = 0
    """The chosen node's index in `fitting` and in each array of `points`."""

    @property
    def scores(self) -> dict[str, int]:
        """The chosen node's weighted score from each plugin."""
        return self._scores(self.chosen)

    def best(self, most: int) -> list[tuple[int, dict[str, int]]]:
        """Return up to `most` rows with their scores: the chosen node first, then the runners-up."""
        if not self.points:
            return []
        total = np.sum([points for _, points in self.points], axis=0)
        others = [int(at) for at in np.argsort(-total, kind="stable")[:most] if at != self.chosen]
        return [(int(self.fitting[at]), self._scores(at)) for at in (self.chosen, *others)[:most]]

    def _scores(self, at: int) -> dict[str, int]:
        return {name: int(points[at]) for name, points in self.points}


def feasible(info: PodInfo, snapshot: Snapshot, profile: Profile) -> tuple[Mask, list[tuple[int, Rows]]]:
    """Run the filters. Return the mask of feasible rows, and the rows each filter (by index) rejected first."""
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
    """Compute the reasons for the rows that `feasible` rejected."""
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
    """Choose a node for a pod, or return a `Misfit` that says why no node fits.
    Only rows in `within` may be chosen. `nominated` is the node on which pods were preempted for this one.
    """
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
