"""Topology spread constraints: how evenly a group of pods is to lie over zones, nodes or other domains.

Rules: KEP-895 and the PodTopologySpread plugin.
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
    """Only nodes that the pod's own node affinity allows are counted."""
    honour_taints: bool = False
    """Only nodes whose taints the pod tolerates are counted."""
    default: bool = False
    """Built in: it also ranks nodes that lack its label."""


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
    """What the pod asks for. Raises SelectorError."""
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
    """What pods without constraints of their own get: those `listed`, or the wish to lie evenly over zones and nodes.

    `selector` stands for the services and the controller that the pod belongs to.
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
