"""The TaintToleration plugin. An untolerated taint rejects a node or, if it is PreferNoSchedule, lowers its score."""

from __future__ import annotations

import numpy as np

from argosy.control_plane.scheduler.framework.columns import IntArray, RowIndexes, RowMask
from argosy.control_plane.scheduler.framework.plugins.base import (
    MAX_SCORE,
    FailureReason,
    ReasonsWithRows,
    normalize_scores,
)
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot, Taint
from argosy.objects.types import JsonObject
from argosy.scheduling import fit, taints


def _taint(taint: Taint) -> JsonObject:
    return {"key": taint[0], "value": taint[1], "effect": taint[2]}


def tolerated_nodes_mask(info: PodInfo, snapshot: Snapshot) -> RowMask | None:
    """Return a boolean mask of the nodes whose NoSchedule and NoExecute taints the pod tolerates, or None if that is
    all nodes.
    """
    mask: RowMask | None = None
    for taint in snapshot.hard_taints():
        if not taints.is_tolerated(_taint(taint), info.tolerations):
            free = ~snapshot.rows_with_taint(taint)
            mask = free if mask is None else mask & free
    return mask


class TaintToleration:
    name = "TaintToleration"
    weight = 3

    def filter(self, info: PodInfo, snapshot: Snapshot) -> RowMask | None:
        return tolerated_nodes_mask(info, snapshot)

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: RowIndexes) -> ReasonsWithRows:
        return [(FailureReason(fit.REASON_TAINTS, preemption_may_help=False), rows)]

    def score(self, info: PodInfo, snapshot: Snapshot, rows: RowIndexes) -> IntArray | None:
        unliked: IntArray | None = None
        for taint in snapshot.soft_taints():
            if not taints.is_tolerated(_taint(taint), info.tolerations):
                column = snapshot.rows_with_taint(taint)[rows].astype(np.int64)
                unliked = column if unliked is None else unliked + column
        if unliked is None:
            return None
        result = normalize_scores(unliked, reverse=True)
        return np.full(len(rows), MAX_SCORE, np.int64) if result is None else result
