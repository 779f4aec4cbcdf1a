"""Parses topology spread constraints, which spread a group of pods evenly over zones, nodes or other domains.

Upstream: KEP-895 and the PodTopologySpread plugin.
"""

from __future__ import annotations

from dataclasses import dataclass

from argosy.objects import meta, selectors
from argosy.objects.selectors import Selector
from argosy.objects.types import JsonObject
from argosy.scheduling.pod_affinity import PodGroup, with_label_keys

HOSTNAME = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"
HARD = "DoNotSchedule"


@dataclass(frozen=True)
class Constraint:
    group: PodGroup
    topology_key: str
    max_skew: int
    hard: bool
    min_domains: int = 1
    honour_affinity: bool = True
    """Whether to count only nodes that match the pod's node affinity."""
    honour_taints: bool = False
    """Whether to count only nodes whose taints the pod tolerates."""
    default: bool = False
    """Whether this is a built-in default constraint, which also scores nodes that lack the topology label."""


def _group(pod: JsonObject, selector: Selector) -> PodGroup:
    return PodGroup(selector, frozenset({meta.namespace(pod)}), selectors.NOTHING)


def _constraint(written: JsonObject, group: PodGroup) -> Constraint:
    return Constraint(
        group=group,
        topology_key=str(written.get("topologyKey", "")),
        max_skew=int(written.get("maxSkew", 1)),
        hard=written.get("whenUnsatisfiable") == HARD,
        min_domains=int(written.get("minDomains") or 1),
        honour_affinity=written.get("nodeAffinityPolicy", "Honor") == "Honor",
        honour_taints=written.get("nodeTaintsPolicy", "Ignore") == "Honor",
    )


def constraints(pod: JsonObject) -> tuple[Constraint, ...]:
    """Parse the pod's topologySpreadConstraints. Raises SelectorError if a selector is invalid."""
    result = []
    for item in (pod.get("spec") or {}).get("topologySpreadConstraints") or ():
        selector = with_label_keys(
            selectors.from_object(item.get("labelSelector")), pod, item.get("matchLabelKeys") or [], []
        )
        result.append(_constraint(item, _group(pod, selector)))
    return tuple(result)


def default_constraints(
    pod: JsonObject, selector: Selector, listed: list[JsonObject] | None = None
) -> tuple[Constraint, ...]:
    """Return the constraints for a pod that has none: those in `listed`, or else a soft spread over nodes and zones.

    `selector` is the combined selector of the Services and the controller that the pod belongs to.
    """
    if selector.nothing or selector.everything:
        return ()
    group = _group(pod, selector)
    if listed is not None:
        return tuple(_constraint(item, group) for item in listed)
    return (
        Constraint(group, HOSTNAME, max_skew=3, hard=False, default=True),
        Constraint(group, ZONE, max_skew=5, hard=False, default=True),
    )
