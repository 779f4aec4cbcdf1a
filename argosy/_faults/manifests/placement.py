"""Finds what pods require of nodes, so that nodes can be chosen on which they can be scheduled."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from argosy._base.well_known import HOSTNAME_LABEL, ZONE_LABEL
from argosy._faults.manifests.fields import dig
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.node_affinity import PREFERRED_FIELD, REQUIRED_FIELD, expression_matches
from argosy._kube.scheduling.resources import spec_requests

PER_NODE_LABELS: Final = (ZONE_LABEL, HOSTNAME_LABEL)
DEFAULT_LABELS: Final = {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}


@dataclass(frozen=True, kw_only=True)
class Placement:
    """What the pods of one workload require of a node."""

    workload: str
    terms: list[list[JsonObject]]
    """A node must meet all requirements of one term. There is at least one term."""
    topology_keys: set[str]
    label_keys: set[str]
    """All labels of nodes that affect where the pods go."""
    tolerations: list[JsonObject]
    requests: Mapping[str, int]
    is_daemon: bool

    def accepts(self, labels: Mapping[str, str]) -> bool:
        """Return whether a group with these labels suits the pods, in some zone."""
        return any(
            all(
                each["key"] in PER_NODE_LABELS or expression_matches(each, {**DEFAULT_LABELS, **labels})
                for each in term
            )
            for term in self.terms
        )


def read_placement(workload: str, spec: JsonObject, is_daemon: bool = False) -> Placement:
    """Return the requirements in a pod's spec, which need not be valid."""
    selected = require_labels(dig(spec, "nodeSelector", default={}))
    affinity = dig(spec, "affinity", "nodeAffinity")
    required = dig(affinity, REQUIRED_FIELD, "nodeSelectorTerms", default=[]) or [{}]
    terms = [selected + read_requirements(dig(term, "matchExpressions")) for term in required]
    preferred = [
        read_requirements(dig(term, "preference", "matchExpressions"))
        for term in dig(affinity, PREFERRED_FIELD, default=[])
    ]
    topology_keys = set(_list_topology_keys(spec)) - {"", *PER_NODE_LABELS}
    try:
        requests = spec_requests({"spec": _default_requests(spec)})
    except AttributeError, TypeError, ValueError:
        requests = {}
    return Placement(
        workload=workload,
        terms=terms,
        topology_keys=topology_keys,
        label_keys=topology_keys | {each["key"] for term in terms + preferred for each in term},
        tolerations=[dig(each, default={}) for each in dig(spec, "tolerations", default=[])],
        requests=requests,
        is_daemon=is_daemon,
    )


def _default_requests(spec: JsonObject) -> JsonObject:
    """Return a pod's spec with limits in place of missing requests, as the API server defaults them."""
    containers = []
    for container in dig(spec, "containers", default=[]):
        limits, requests = (dig(container, "resources", name, default={}) for name in ("limits", "requests"))
        containers.append({**container, "resources": {"requests": limits | requests}})
    return {**spec, "containers": containers}


def _list_topology_keys(spec: JsonObject) -> Iterator[str]:
    for kind in ("podAffinity", "podAntiAffinity"):
        yield from (
            dig(each, "topologyKey", default="") for each in dig(spec, "affinity", kind, REQUIRED_FIELD, default=[])
        )
    yield from (dig(each, "topologyKey", default="") for each in dig(spec, "topologySpreadConstraints", default=[]))


def require_labels(labels: Mapping[str, Any]) -> list[JsonObject]:
    """Return the NodeSelectorRequirements that only these labels meet."""
    return [{"key": key, "operator": "In", "values": [value]} for key, value in labels.items() if type(value) is str]


def read_requirements(listed: Any) -> list[JsonObject]:
    """Return the NodeSelectorRequirements in a list that is not validated yet."""
    return [
        {"key": key, "operator": dig(each, "operator"), "values": list(map(str, dig(each, "values", default=[])))}
        for each in dig(listed, default=[])
        if (key := dig(each, "key", default=""))
    ]


def solve(requirements: Sequence[JsonObject]) -> dict[str, list[str]] | None:
    """Return the possible values of each label that a node needs, or None if the requirements conflict."""
    found = {}
    for key in dict.fromkeys(each["key"] for each in requirements):
        own = [each for each in requirements if each["key"] == key]
        if all(expression_matches(each, DEFAULT_LABELS) for each in own) and key not in DEFAULT_LABELS:
            continue
        named = [value for each in own for value in each["values"]]
        nearby = [str(int(value) + step) for value in named if re.fullmatch("[0-9]{1,9}", value) for step in (1, -1)]
        candidates = dict.fromkeys([*named, *nearby, DEFAULT_LABELS.get(key, "true")])
        found[key] = [value for value in candidates if all(expression_matches(each, {key: value}) for each in own)]
    return found if all(found.values()) else None
