"""Chooses nodes on which the application's pods can be scheduled: their number, labels and capacity."""

import itertools
import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy._base.well_known import HOSTNAME_LABEL, ZONE_LABEL
from argosy._faults.check.temporary.stand_ins.inventory import (
    Inventory,
    count_min_replicas,
    count_replicas,
    name_object,
)
from argosy._faults.manifests.fields import SCALER_KINDS, dig
from argosy._faults.manifests.placement import Placement, read_placement, solve
from argosy._kube.objects import meta, quantity
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.node_affinity import REQUIRED_FIELD, expression_matches

ZONES: Final = ("zone-a", "zone-b", "zone-c")
MIN_NODES: Final = 4
"""One zone has two nodes, so that spreading pods over nodes is not the same as spreading them over zones."""
MAX_APART: Final = 9
MAX_NODES: Final = 13
_OLD_ZONE_LABEL: Final = "failure-domain.beta.kubernetes.io/zone"
_PER_NODE: Final = (ZONE_LABEL, _OLD_ZONE_LABEL, HOSTNAME_LABEL)
_OS_LABELS: Final = ("kubernetes.io/os", "beta.kubernetes.io/os")
"""No label makes a node run Windows' containers."""
Labels = dict[str, str]


@dataclass(frozen=True)
class Nodes:
    """The nodes of a temporary cluster."""

    labels: Sequence[Labels]
    granted: Mapping[str, int] = field(default_factory=dict)
    """What each node offers beyond its real size, by resource. CPUs are in thousandths."""

    @property
    def zones(self) -> set[str]:
        """The nodes' zones."""
        return {each[ZONE_LABEL] for each in self.labels}

    def describe(self) -> Iterator[str]:
        """Yield each way in which the nodes stand in for others."""
        labels = dict.fromkeys(f"{key}={value}" for each in self.labels for key, value in each.items())
        if made_up := [each for each in labels if each not in (f"{ZONE_LABEL}={zone}" for zone in ZONES)]:
            yield f"nodes with the labels {', '.join(made_up)}"
        if self.granted:
            formats = {"cpu": quantity.format_milli, "memory": quantity.format_bytes}
            amounts = (f"{name} {formats.get(name, str)(amount)}" for name, amount in self.granted.items())
            yield f"nodes that grant more than they have: {', '.join(amounts)}"


def choose_nodes(inventory: Inventory, cpus: int, memory_bytes: int) -> Nodes:
    """Return nodes for the objects, on a machine of this size."""
    workloads = [(each, spec, read_placement(name_object(each), spec)) for each, spec in inventory.list_pod_specs()]
    placements = [placement for _, _, placement in workloads]
    terms = {index: term for index, each in enumerate(placements) if (term := _choose_term(each)) is not None}
    zones = _choose_zones(list(terms.values()))
    keys = {key for each in placements for key in each.topology_keys}
    pools = _merge([_without_places(term) for term in terms.values()])
    nodes = [
        _label(pool, zone, keys)
        for index, pool in enumerate(pools)
        for zone in itertools.islice(itertools.cycle(zones), len(zones) + (not index))
    ]
    for index, term in terms.items():
        workload, spec, _ = workloads[index]
        _add_nodes(nodes, term, _count_needed(_count_pods(inventory, workload), spec), pools, zones, keys)
    nodes = nodes[:MAX_NODES]
    total = Counter[str]()
    for workload, _, placement in workloads:
        count = _count_pods(inventory, workload)
        total.update({name: amount * count for name, amount in placement.requests.items()})
    # A rollout doubles the pods at worst, and a third of the nodes may have to take all of them.
    real = {"cpu": cpus * 1000, "memory": memory_bytes // len(nodes)}
    wanted = {name: 2 * amount for name, amount in total.items() if name in real or "/" in name}
    granted = {name: _round_up(name, amount) for name, amount in wanted.items() if amount > real.get(name, 0)}
    return Nodes(nodes, granted)


def _round_up(resource: str, amount: int) -> int:
    unit = {"cpu": 1000, "memory": 1 << 30}.get(resource, 1)
    return math.ceil(amount / unit) * unit


def _choose_term(placement: Placement) -> list[JsonObject] | None:
    """Return the first requirements that a node can meet. The scheduler will explain a pod that has none."""
    for term in placement.terms:
        is_linux = all(expression_matches(each, {each["key"]: "linux"}) for each in term if each["key"] in _OS_LABELS)
        if is_linux and solve(term) is not None:
            return [each for each in term if each["key"] not in _OS_LABELS]
    return None


def _without_places(term: Sequence[JsonObject]) -> list[JsonObject]:
    return [each for each in term if each["key"] not in _PER_NODE]


def _list_named(term: Sequence[JsonObject], *keys: str) -> list[str]:
    return [value for each in term if each["key"] in keys and each["operator"] == "In" for value in each["values"]]


def _choose_zones(terms: Sequence[Sequence[JsonObject]]) -> list[str]:
    named = dict.fromkeys(zone for term in terms for zone in _list_named(term, ZONE_LABEL, _OLD_ZONE_LABEL))
    return list(dict.fromkeys([*named, *ZONES]))[: len(ZONES)]


def _merge(terms: Sequence[list[JsonObject]]) -> list[list[JsonObject]]:
    """Return the requirements of as few kinds of node as it takes to meet each term."""
    pools: list[list[JsonObject]] = [[]]
    for term in terms:
        pool = next((each for each in pools if solve(each + term) is not None), None)
        if pool is None:
            pools.append(list(term))
        else:
            pool += term
    return pools


def _label(pool: Sequence[JsonObject], zone: str, topology_keys: set[str]) -> Labels:
    spread = {key: "region-a" if key.endswith("/region") else zone for key in sorted(topology_keys)}
    return spread | {ZONE_LABEL: zone} | {key: values[0] for key, values in (solve(pool) or {}).items()}


def _add_nodes(
    nodes: list[Labels],
    term: Sequence[JsonObject],
    count: int,
    pools: Sequence[list[JsonObject]],
    zones: Sequence[str],
    topology_keys: set[str],
) -> None:
    """Add nodes until `count` of them suit a term, or each host that it names exists."""
    if any(each["key"] == _OLD_ZONE_LABEL for each in term):
        topology_keys.add(_OLD_ZONE_LABEL)
        for each in nodes:
            each[_OLD_ZONE_LABEL] = each[ZONE_LABEL]
    pool = next(each for each in pools if solve(each + _without_places(term)) is not None)
    places = itertools.cycle(_list_named(term, ZONE_LABEL, _OLD_ZONE_LABEL) or [*zones[1:], zones[0]])
    if hosts := _list_named(term, HOSTNAME_LABEL):
        missing = [each for each in hosts if all(each != node.get(HOSTNAME_LABEL) for node in nodes)]
        nodes += [_label(pool, next(places), topology_keys) | {HOSTNAME_LABEL: each} for each in missing]
        return
    asked = [each for each in term if each["key"] != HOSTNAME_LABEL]
    suiting = sum(all(expression_matches(each, node) for each in asked) for node in nodes)
    nodes += [_label(pool, next(places), topology_keys) for _ in range(count - suiting)]


def _count_needed(pods: int, spec: JsonObject) -> int:
    """Return how many nodes a workload needs, with one to spare for a drain and for pods that must be apart."""
    is_apart = dig(spec, "affinity", "podAntiAffinity", REQUIRED_FIELD)
    return min(MAX_APART, pods + 1) if is_apart else 2


def _count_pods(inventory: Inventory, workload: JsonObject) -> int:
    """Return how many pods a workload has once its autoscaler has acted."""
    scalers = inventory.select(*SCALER_KINDS)
    own = (each for each in scalers if dig(each, "spec", "scaleTargetRef", "name") == meta.name(workload))
    return max([count_replicas(workload), *map(count_min_replicas, own)])
