"""The scheduler's rules, in the order in which nodes are ruled out. A new one is a file here and a line in PLUGINS.

Names, extension points and arguments are upstream's (pkg/scheduler/apis/config), as users write them into a
KubeSchedulerConfiguration.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from argosy.control_plane.scheduler.framework.device_inventory import DeviceInventory
from argosy.control_plane.scheduler.framework.plugins.base import Filter, Score
from argosy.control_plane.scheduler.framework.plugins.dynamic_resources import DynamicResources, NoDevices
from argosy.control_plane.scheduler.framework.plugins.image_locality import ImageLocality
from argosy.control_plane.scheduler.framework.plugins.inter_pod_affinity import InterPodAffinity
from argosy.control_plane.scheduler.framework.plugins.node_affinity import NamedNodes, NodeAffinity
from argosy.control_plane.scheduler.framework.plugins.node_name import NodeName
from argosy.control_plane.scheduler.framework.plugins.node_ports import NodePorts
from argosy.control_plane.scheduler.framework.plugins.node_resources_balanced import NodeResourcesBalancedAllocation
from argosy.control_plane.scheduler.framework.plugins.node_resources_fit import NodeResourcesFit
from argosy.control_plane.scheduler.framework.plugins.node_unschedulable import NodeUnschedulable
from argosy.control_plane.scheduler.framework.plugins.node_volume_limits import NodeVolumeLimits
from argosy.control_plane.scheduler.framework.plugins.pod_topology_spread import PodTopologySpread
from argosy.control_plane.scheduler.framework.plugins.taint_toleration import TaintToleration
from argosy.control_plane.scheduler.framework.plugins.volume_binding import (
    UsableClaims,
    VolumeBinding,
    VolumeRestrictions,
    VolumeZone,
)
from argosy.control_plane.scheduler.framework.pod_info import DEFAULT_SCHEDULER
from argosy.control_plane.scheduler.framework.volume_claims import VolumeClaims
from argosy.objects.selectors import NOTHING, Selector
from argosy.objects.types import JsonObject


@dataclass(frozen=True)
class Given:
    """What a rule is made with."""

    arguments: JsonObject
    default_selector: Callable[[JsonObject], Selector]
    claims: VolumeClaims | None
    devices: DeviceInventory | None


@dataclass(frozen=True)
class Plugin:
    points: str
    """Its extension points, with spaces between them."""
    make: Callable[[Given], Any] = lambda _given: None
    """Its filter or score, if it has one here; the others are the scheduler's own work."""
    prepared: str = ""
    """Points at which it cannot work without the one before: preFilter, preScore."""


_FILTER: Final = "preFilter filter"
_BOTH: Final = "preFilter filter preScore score"
PLUGINS: Final[Mapping[str, Plugin]] = {
    "SchedulingGates": Plugin("preEnqueue"),
    "PrioritySort": Plugin("queueSort"),
    "NodeUnschedulable": Plugin("filter", lambda _: NodeUnschedulable()),
    "NodeName": Plugin("filter", lambda _: NodeName()),
    "TaintToleration": Plugin("filter preScore score", lambda _: TaintToleration(), "score"),
    "NodeAffinity": Plugin(_BOTH, lambda given: NodeAffinity(given.arguments)),
    "NodePorts": Plugin(_FILTER, lambda _: NodePorts(), "filter"),
    "NodeResourcesFit": Plugin(_BOTH, lambda given: NodeResourcesFit(given.arguments, given.devices), "filter"),
    "VolumeRestrictions": Plugin(_FILTER, lambda given: given.claims and VolumeRestrictions(given.claims), "filter"),
    "NodeVolumeLimits": Plugin(_FILTER, lambda given: given.claims and NodeVolumeLimits(given.claims.limits)),
    "VolumeBinding": Plugin(
        f"{_BOTH} reserve preBind", lambda given: given.claims and VolumeBinding(given.claims), "filter"
    ),
    "VolumeZone": Plugin(_FILTER, lambda given: given.claims and VolumeZone(given.claims)),
    "PodTopologySpread": Plugin(
        _BOTH, lambda given: PodTopologySpread(given.default_selector, given.arguments), "filter score"
    ),
    "InterPodAffinity": Plugin(_BOTH, lambda given: InterPodAffinity(given.arguments), "filter score"),
    "DynamicResources": Plugin(
        f"preEnqueue {_FILTER} postFilter score reserve preBind",
        lambda given: DynamicResources(given.devices, given.arguments) if given.devices else NoDevices(),
        "filter",
    ),
    "DefaultPreemption": Plugin("preEnqueue postFilter"),
    "NodeResourcesBalancedAllocation": Plugin(
        "preScore score", lambda given: NodeResourcesBalancedAllocation(given.arguments)
    ),
    "ImageLocality": Plugin("score", lambda _: ImageLocality()),
    "DefaultBinder": Plugin("bind"),
    "NodeDeclaredFeatures": Plugin(_FILTER),
}


@dataclass(frozen=True)
class ProfileSettings:
    """How the pods of one `schedulerName` are placed; what is not said is upstream's default."""

    name: str = DEFAULT_SCHEDULER
    plugins: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """By extension point those that are on, in their order."""
    weights: Mapping[str, int] = field(default_factory=dict)
    arguments: Mapping[str, JsonObject] = field(default_factory=dict)
    """By plug-in, checked, as the file has them."""
    percentage: int = 0
    """percentageOfNodesToScore; 0: all."""

    def at(self, point: str) -> tuple[str, ...]:
        if point in self.plugins:
            return self.plugins[point]
        return tuple(name for name, plugin in PLUGINS.items() if point in plugin.points.split())


@dataclass(frozen=True)
class Profile:
    """Which rules apply."""

    filters: tuple[Filter, ...]
    scores: tuple[Score, ...]
    percentage: int = 0
    """Of a large cluster's nodes: no more are ranked. 0: all."""


def build_profile(
    settings: ProfileSettings,
    default_selector: Callable[[JsonObject], Selector],
    claims: VolumeClaims | None,
    devices: DeviceInventory | None = None,
) -> Profile:
    """`default_selector`: the pods that a pod without constraints of its own is spread from. `claims`: of pods."""
    devices = devices if "DynamicResources" in settings.at("filter") else None
    made = {
        name: plugin.make(Given(settings.arguments.get(name, {}), default_selector, claims, devices))
        for name, plugin in PLUGINS.items()
    }
    early, filtering = settings.at("preFilter"), settings.at("filter")
    filters: list[Filter] = [NamedNodes()] if "NodeAffinity" in early else []
    if claims is not None and "VolumeBinding" in early:
        filters.append(UsableClaims(claims))
    filters += [made[name] for name in filtering if made[name] is not None]
    scores: list[Score] = [made[name] for name in settings.at("score") if hasattr(made[name], "score")]
    for score in scores:
        score.weight = settings.weights.get(score.name, score.weight)
    return Profile(tuple(filters), tuple(scores), settings.percentage)


def default_profile(
    default_selector: Callable[[JsonObject], Selector] = lambda _pod: NOTHING, claims: VolumeClaims | None = None
) -> Profile:
    """As without a configuration."""
    return build_profile(ProfileSettings(), default_selector, claims)
