"""The NodeVolumeLimits plugin, which rejects nodes whose CSI attach limit the pod's volumes would exceed."""

from __future__ import annotations

from argosy.control_plane.scheduler.framework.columns import RowIndexes, RowMask
from argosy.control_plane.scheduler.framework.plugins.base import FailureReason, ReasonsWithRows
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.control_plane.scheduler.framework.volume_limits import VolumeLimits
from argosy.scheduling.volume_binding import REASON_TOO_MANY_VOLUMES


class NodeVolumeLimits:
    """The scheduler plugin that rejects nodes on which the pod would exceed the limit on attached volumes."""

    name = "NodeVolumeLimits"

    def __init__(self, limits: VolumeLimits) -> None:
        self._limits = limits

    def filter(self, info: PodInfo, snapshot: Snapshot) -> RowMask | None:
        """Return a boolean mask of the nodes on which the pod's volumes stay within the attachment limit, or None if
        all do.
        """
        full = self._limits.rows_over_limit(info, snapshot)
        if not full:
            return None
        mask = snapshot.node_mask.copy()
        mask[full] = False
        return mask

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: RowIndexes) -> ReasonsWithRows:
        """Return one failure reason for all the rejected nodes in `rows`: they would have too many volumes."""
        return [(FailureReason(REASON_TOO_MANY_VOLUMES, preemption_may_help=True), rows)]
