"""The NodeVolumeLimits plugin, which rejects nodes whose CSI attach limit the pod's volumes would exceed."""

from __future__ import annotations

from argosy.control_plane.scheduler.framework.columns import Mask, Rows
from argosy.control_plane.scheduler.framework.plugins.base import Reason, Reasons
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.control_plane.scheduler.framework.volume_limits import VolumeLimits
from argosy.scheduling.volume_binding import TOO_MANY_VOLUMES


class NodeVolumeLimits:
    name = "NodeVolumeLimits"

    def __init__(self, limits: VolumeLimits) -> None:
        self._limits = limits

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        full = self._limits.full_rows(info, snapshot)
        if not full:
            return None
        mask = snapshot.alive.copy()
        mask[full] = False
        return mask

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        return [(Reason(TOO_MANY_VOLUMES, evictable=True), rows)]
