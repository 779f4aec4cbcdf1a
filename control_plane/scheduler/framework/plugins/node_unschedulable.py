"""The NodeUnschedulable plugin, which keeps pods off cordoned nodes unless they tolerate the cordon."""

from __future__ import annotations

from argosy.control_plane.scheduler.framework.columns import Mask, Rows
from argosy.control_plane.scheduler.framework.plugins.base import Reason, Reasons
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.scheduling.fit import UNSCHEDULABLE
from argosy.scheduling.taints import node_tolerates_unschedulable


class NodeUnschedulable:
    name = "NodeUnschedulable"

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        cordoned = snapshot.unschedulable
        if not cordoned.any() or node_tolerates_unschedulable(info.tolerations):
            return None
        return ~cordoned

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        return [(Reason(UNSCHEDULABLE, evictable=False), rows)]
