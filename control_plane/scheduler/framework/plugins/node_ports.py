"""The NodePorts plugin, which rejects nodes on which one of the pod's host ports is in use."""

from __future__ import annotations

import numpy as np

from argosy.control_plane.scheduler.framework.columns import RowIndexes, RowMask
from argosy.control_plane.scheduler.framework.plugins.base import FailureReason, ReasonsWithRows
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.scheduling import fit
from argosy.scheduling.ports import ANY_ADDRESS


class NodePorts:
    name = "NodePorts"

    def filter(self, info: PodInfo, snapshot: Snapshot) -> RowMask | None:
        mask: RowMask | None = None
        for port in info.host_ports:
            for row, holders in snapshot.ports.get((port.protocol, port.port), {}).items():
                rows = holders.values()
                if port.address == ANY_ADDRESS or ANY_ADDRESS in rows or port.address in rows:
                    if mask is None:
                        mask = np.ones(snapshot.columns.capacity, np.bool_)
                    mask[row] = False
        return mask

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: RowIndexes) -> ReasonsWithRows:
        return [(FailureReason(fit.REASON_NODE_PORTS, preemption_may_help=True), rows)]
