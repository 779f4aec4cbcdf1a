"""One look at the cluster: its nodes, its groups, and a simulation of both. Growing and shrinking start from it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from argosy.control_plane.autoscaler.nodes.cluster_state import GroupState
from argosy.control_plane.autoscaler.nodes.simulation import Simulation
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.objects.types import JsonObject


@dataclass(frozen=True)
class Look:
    now_s: float
    nodes: Sequence[JsonObject]
    """All of the cluster but those that are being removed."""
    going: Sequence[JsonObject]
    """Those. They count for the cluster's maximum until they are gone, and no longer for its minimum."""
    states: Mapping[str, GroupState]
    gpu_label: str
    pods: Sequence[PodInfo]
    """Those that fit nowhere, and may bring a node."""
    simulate: Callable[[], Simulation]
    """A new one each time, of the nodes that pods can go to now."""
