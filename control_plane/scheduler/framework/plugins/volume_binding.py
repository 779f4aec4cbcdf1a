"""The VolumeBinding, VolumeZone and VolumeRestrictions plugins, which select nodes that can use a pod's PVCs."""

from __future__ import annotations

import numpy as np

from argosy.control_plane.scheduler.framework.columns import Mask, Rows
from argosy.control_plane.scheduler.framework.plugins.base import Reason, Reasons
from argosy.control_plane.scheduler.framework.plugins.node_affinity import selector_mask
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.control_plane.scheduler.framework.volume_claims import PodClaims, VolumeClaims
from argosy.objects import meta
from argosy.scheduling.volume_binding import NO_ROOM, NodeView

NODE_CONFLICT = "node(s) didn't match PersistentVolume's node affinity"
BIND_CONFLICT = "node(s) didn't find available persistent volumes to bind"
NO_VOLUME = "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)"
ZONE_CONFLICT = "node(s) had no available volume zone"
ONCE_POD_CONFLICT = (
    "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod"
)
ZONE_LABELS = (
    "topology.kubernetes.io/zone",
    "topology.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region",
)


def node_view(snapshot: Snapshot, row: int) -> NodeView:
    return NodeView(snapshot.names[row], meta.labels(snapshot.node(row)))


def _none(snapshot: Snapshot) -> Mask:
    return np.zeros(snapshot.columns.capacity, np.bool_)


class VolumeBinding:
    name = "VolumeBinding"

    def __init__(self, claims: VolumeClaims) -> None:
        self._claims = claims

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        found = self._claims.of(info)
        if found is None:
            return None
        if found.problem:
            return _none(snapshot)
        mask = self._reachable(found, snapshot)
        if not found.waiting:
            return mask
        left = snapshot.alive if mask is None else snapshot.alive & mask
        bindable, roomy = self._bindable(info, found, snapshot, left)
        return bindable & roomy

    def _bindable(self, info: PodInfo, found: PodClaims, snapshot: Snapshot, left: Mask) -> tuple[Mask, Mask]:
        """Return the rows of `left` where the unbound PVCs can get volumes, and the rows with capacity for them."""
        rooms = self._claims.rooms(found, snapshot)
        if self._claims.go_anywhere(found):
            return left, np.all([left, *rooms.values()], axis=0)
        bindable, roomy = _none(snapshot), _none(snapshot)
        for row in np.flatnonzero(left):
            plan = self._claims.plan(found, node_view(snapshot, int(row)), info.uid)
            if plan is not None:
                bindable[row] = True
                roomy[row] = all(rooms[name][row] for name in map(meta.name, plan.dynamic) if name in rooms)
        return bindable, roomy

    def _reachable(self, found: PodClaims, snapshot: Snapshot) -> Mask | None:
        """Return the rows that satisfy the node affinity of every bound PV, or None if there is no restriction."""
        mask: Mask | None = None
        for claim in found.bound:
            volume = self._claims.volume_of(claim)
            if volume is None:
                return _none(snapshot)
            needed = (meta.spec(volume).get("nodeAffinity") or {}).get("required")
            if not isinstance(needed, dict):
                continue
            own = selector_mask(needed, snapshot)
            mask = own if mask is None else mask & own
        return mask

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        found = self._claims.of(info)
        if found is None:
            return []
        if found.problem:
            return [(Reason(found.problem, evictable=False, counted=False), rows)]
        if any(self._claims.volume_of(claim) is None for claim in found.bound):
            return [(Reason(NO_VOLUME, evictable=False), rows)]
        mask = self._reachable(found, snapshot)
        near = snapshot.alive if mask is None else snapshot.alive & mask
        bindable, _ = self._bindable(info, found, snapshot, near)
        causes = ((NODE_CONFLICT, ~near), (BIND_CONFLICT, near & ~bindable), (NO_ROOM, bindable))
        return [(Reason(text, evictable=False), rows[where[rows]]) for text, where in causes if where[rows].any()]


class UsableClaims(VolumeBinding):
    """VolumeBinding's PreFilter step, which rejects all nodes if one of the pod's PVCs is missing or unusable."""

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        found = self._claims.of(info)
        return _none(snapshot) if found is not None and found.problem else None


def _in_zones(key: str, zones: list[str], snapshot: Snapshot) -> Mask:
    """Return the rows in these zones. A node without the deprecated label is matched by the current one."""
    present = key.replace("failure-domain.beta.kubernetes.io/", "topology.kubernetes.io/")
    found = [snapshot.labels.expression({"key": name, "operator": "In", "values": zones}) for name in (key, present)]
    return found[0] | (found[1] & (snapshot.labels.ids(key) < 0))


class VolumeZone:
    """Restricts a pod to the zone and region in its PVs' labels, which cloud volumes usually have."""

    name = "VolumeZone"

    def __init__(self, claims: VolumeClaims) -> None:
        self._claims = claims

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        found = self._claims.of(info)
        mask: Mask | None = None
        for claim in found.bound if found is not None else ():
            volume = self._claims.volume_of(claim)
            for key in ZONE_LABELS:
                value = meta.labels(volume).get(key) if volume is not None else None
                if value is None:
                    continue
                own = _in_zones(key, value.split("__"), snapshot)
                mask = own if mask is None else mask & own
        if mask is None:
            return None
        # A node without any zone label is assumed to be in a single-zone cluster.
        unlabelled: Mask = np.all([snapshot.labels.ids(key) < 0 for key in ZONE_LABELS], axis=0)
        return mask | unlabelled

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        return [(Reason(ZONE_CONFLICT, evictable=False), rows)]


class VolumeRestrictions:
    """Rejects all nodes while another pod uses one of the pod's ReadWriteOncePod PVCs."""

    name = "VolumeRestrictions"

    def __init__(self, claims: VolumeClaims) -> None:
        self._claims = claims

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        if any(snapshot.placement(uid) for uid in self._claims.once_pod_users(info)):
            return _none(snapshot)
        return None

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        return [(Reason(ONCE_POD_CONFLICT, evictable=True), rows)]
