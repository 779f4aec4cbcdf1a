"""Applies the extenders' results for one pod as the last filter and score plugin of its scheduling cycle.

The results are keyed by node name rather than by row, because the cluster changes while the extenders are called.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import Final

import numpy as np

from argosy.control_plane.scheduler.framework.columns import Ints, Mask, Rows
from argosy.control_plane.scheduler.framework.plugins.base import Reason, Reasons
from argosy.control_plane.scheduler.framework.plugins.node_affinity import rows_named
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot

EXTENDER: Final = "Extender"
NOT_ACCEPTED: Final = Reason("node(s) weren't accepted by an extender", evictable=False)


@dataclass
class Opinion:
    accepted: list[str]
    reasons: dict[str, Reason] = field(default_factory=dict)
    points: Counter[str] = field(default_factory=Counter)
    """The extenders' scores by node name, already weighted."""
    name: str = EXTENDER
    weight: int = 1

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        return rows_named(self.accepted, snapshot)

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        found: dict[Reason, list[int]] = {}
        for row in rows:
            found.setdefault(self.reasons.get(snapshot.names[row], NOT_ACCEPTED), []).append(row)
        return [(reason, np.array(some, np.intp)) for reason, some in found.items()]

    def score(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Ints | None:
        return np.array([self.points[snapshot.names[row]] for row in rows], np.int64) if self.points else None
