"""The NodePorts plugin, which rejects nodes on which one of the pod's host ports is in use."""

from __future__ import annotations

import numpy as np

from argosy.control_plane.scheduler.framework.columns import Mask, Rows
from argosy.control_plane.scheduler.framework.plugins.base import Reason, Reasons
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.scheduling import fit
from argosy.scheduling.ports import ANY


class NodePorts:
    name = "NodePorts"

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        mask: Mask | None = None
        for port in info.host_ports:
            for row, holders in snapshot.ports.get((port.protocol, port.port), {}).items():
                rows = holders.values()
                if port.address == ANY or ANY in rows or port.address in rows:
                    if mask is None:
                        mask = np.ones(snapshot.columns.capacity, np.bool_)
                    mask[row] = False
        return mask

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        return [(Reason(fit.NODE_PORTS, evictable=True), rows)]
