"""Approximates Karpenter's NodePools with node groups, which the cluster autoscaler scales.

Karpenter chooses a machine for each batch of pending pods. Here a pool has the groups of its existing Nodes, and one
for each further combination of labels that pods select or spread over.

The groups divide the pool's `limits`. New nodes are like the pool's Nodes. Without any, they have 4 CPUs, unless the
pool or a pod needs another size, and 4Gi per CPU. A workload that no pool suits then gets default nodes, and
assertions are inconclusive.
"""

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice, product
from typing import Final

from argosy._base.well_known import INSTANCE_TYPE_LABEL, ZONE_LABEL
from argosy._faults.manifests.fields import dig
from argosy._faults.manifests.placement import (
    DEFAULT_LABELS,
    PER_NODE_LABELS,
    Placement,
    read_requirements,
    require_labels,
    solve,
)
from argosy._faults.simulation.inputs.cluster.groups import GroupFields, choose_group_name
from argosy._faults.simulation.inputs.cluster.nodes import (
    CAPACITY_TYPE_LABEL,
    NODE_POOL_LABEL,
    list_extended,
    read_taints,
)
from argosy._faults.simulation.inputs.model_file import MAX_NODES
from argosy._faults.simulation.inputs.objects import ObjectSet
from argosy._faults.simulation.result import Note
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.node_affinity import expression_matches
from argosy._kube.scheduling.resources import parse_amounts
from argosy._kube.scheduling.taints import first_untolerated

_MAX_COMBINATIONS: Final = 16
_CPU_COUNTS: Final = (4, 8, 16, 32, 48, 64, 96, 192, 2, 1)
"""The sizes of machines, in the order in which they are tried."""
_CPU_LABELS: Final = (
    "karpenter.k8s.aws/instance-cpu",
    "eks.amazonaws.com/instance-cpu",
    "karpenter.azure.com/sku-cpu",
)
_BYTES_PER_CPU: Final = 4 << 30
_ALLOCATABLE: Final = {"cpu": 0.98, "memory": 0.9}
_WELL_KNOWN_LABEL: Final = re.compile(
    r"((node\.|topology\.)?kubernetes\.io|karpenter\.[\w.]+)/|eks\.amazonaws\.com/(instance|compute)-"
)
"""The labels that a pod may select although the pool does not mention them."""


def add_node_pools(
    groups: dict[str, GroupFields], objects: ObjectSet, placements: Sequence[Placement], notes: list[Note]
) -> None:
    """Add the groups of the NodePools to those of the Nodes, and let them scale."""
    pools = objects.of_kinds("NodePool")
    zones = sorted({zone for group in groups.values() for zone in group.get("zones", ())})
    start: GroupFields = {"count": 0, **({"zones": zones} if zones else {})}
    has_nodes = bool(groups)
    spare_nodes = max(0, MAX_NODES - sum(group["count"] for group in groups.values())) // 2
    for key, pool in pools:
        own = {name: group for name, group in groups.items() if group["labels"].get(NODE_POOL_LABEL) == key.name}
        for group in own.values():  # Karpenter is not limited to the zones that it has used so far.
            allowed = solve(read_requirements(dig(pool, "spec", "template", "spec", "requirements"))) or {}
            if usable := allowed.get(ZONE_LABEL, zones):
                group["zones"] = sorted({*usable, *group.get("zones", ())})
        for placement in (each for each in placements if not each.is_daemon):
            for group in _propose_groups(pool, placement, placements):
                if not any(_is_as_good(other, group, placement) for other in own.values()):
                    name = choose_group_name(key.name, groups)
                    own[name] = start | group
                    groups[name] = own[name]
                    text = f"A node has {group['cpus']:g} CPUs and {group['memory'] / 2**30:.1f}Gi allocatable."
                    notes.append(Note(f"node group {name}", text, "cpus and memory"))
        if not own:
            objects.ignored.append(Note(str(key), "It has no Nodes, and no workload can run on it."))
            continue
        _share_limits(list(own.values()), pool, spare_nodes // len(pools))
        for group in own.values():
            # Karpenter spreads pods over all possible domains, but the scheduler knows only those with a node.
            if any(
                each.topology_keys & group["labels"].keys() and each.accepts(group["labels"]) for each in placements
            ):
                group["min"] = group["min"] or min(1, group["max"])
            if group["min"] or not has_nodes:
                group["count"] = group["count"] or min(1, group["max"])
        sizes = ", ".join(f"{name} ({group['min']} to {group['max']} nodes)" for name, group in own.items())
        text = (
            f"The cluster autoscaler scales it in place of Karpenter, as groups that divide its limits: {sizes}. "
            "The choice of instance types, weights, consolidation and expiry are not simulated."
        )
        notes.append(Note(str(key), text))


def _propose_groups(pool: JsonObject, placement: Placement, everyone: Sequence[Placement]) -> Iterator[GroupFields]:
    """Yield the kinds of nodes that a pool would create for a workload."""
    template = dig(pool, "spec", "template")
    taints = read_taints(template)
    if first_untolerated(taints, placement.tolerations):
        return
    fixed = {**dig(template, "metadata", "labels", default={}), NODE_POOL_LABEL: pool["metadata"]["name"]}
    offered = require_labels(fixed) + read_requirements(dig(template, "spec", "requirements"))
    defined = {each["key"] for each in offered}
    for term in placement.terms:
        values = solve(offered + term)
        if values is None or not all(key in defined or _WELL_KNOWN_LABEL.match(key) for key in values):
            continue
        zones = {"zones": values[ZONE_LABEL]} if ZONE_LABEL in values else {}
        values.setdefault(CAPACITY_TYPE_LABEL, ["on-demand"]).sort(key=lambda value: value != "spot")
        choices = [
            [(key, value) for value in (listed if key in placement.topology_keys else listed[:1])]
            for key, listed in values.items()
            if key not in PER_NODE_LABELS
        ]
        for pairs in islice(product(*choices), _MAX_COMBINATIONS):
            labels = DEFAULT_LABELS | dict(pairs)
            pods = [placement, *(each for each in everyone if each.is_daemon and each.accepts(labels))]
            if size := _choose_size(offered + term, values, pods):
                is_spot = labels[CAPACITY_TYPE_LABEL] == "spot"
                resources = list_extended(placement.requests)
                yield {"labels": labels, "taints": taints, "spot": is_spot, "resources": resources, **size, **zones}
        return


def _choose_size(
    requirements: Sequence[JsonObject], values: Mapping[str, list[str]], pods: Sequence[Placement]
) -> GroupFields | None:
    """Return the allocatable of the first allowed size on which the pods fit together."""
    names = values.get(INSTANCE_TYPE_LABEL) or values.get("karpenter.k8s.aws/instance-size") or []
    sizes = filter(None, (re.search(r"(?:^|\.)([1-9][0-9]?)?(x?)large$", name) for name in names))
    named = sorted(int(size[1] or 1) * (4 if size[2] else 2) for size in sizes)
    for cpus in named or _CPU_COUNTS:
        labels = dict.fromkeys(_CPU_LABELS, str(cpus))
        amounts = {"cpu": cpus * 1000, "memory": cpus * _BYTES_PER_CPU}
        free = {name: round(amount * _ALLOCATABLE[name]) for name, amount in amounts.items()}
        is_allowed = all(expression_matches(each, labels) for each in requirements if each["key"] in labels)
        if is_allowed and all(sum(pod.requests.get(name, 0) for pod in pods) <= free[name] for name in free):
            return {"cpus": free["cpu"] / 1000, "memory": free["memory"]}
    return None


def _list_amounts(group: GroupFields) -> dict[str, float]:
    return {"cpu": group["cpus"] * 1000, "memory": group["memory"], **group["resources"]}


def _is_as_good(group: GroupFields, proposed: GroupFields, placement: Placement) -> bool:
    """Return whether a group serves a workload as well as the one that was proposed for it."""
    amounts = _list_amounts(group)
    return (
        placement.accepts(group["labels"])
        and all(group["labels"].get(key) == proposed["labels"].get(key) for key in placement.topology_keys)
        and set(proposed.get("zones", ())) <= set(group.get("zones", ()))
        and all(placement.requests.get(name, 0) <= amounts.get(name, 0) for name in _list_amounts(proposed))
    )


def _share_limits(groups: Sequence[GroupFields], pool: JsonObject, most_nodes: int) -> None:
    """Let the groups grow in turn until the pool's limits are reached. These count capacity, not allocatable."""
    left = dict(parse_amounts(dig(pool, "spec", "limits", default={})))
    replicas = dig(pool, "spec", "replicas", default=-1)
    if replicas >= 0:  # A static pool keeps this many nodes.
        left["nodes"] = replicas
    sizes = [{**_list_amounts(group), "cpu": math.ceil(group["cpus"]) * 1000, "nodes": 1} for group in groups]

    def take(size: Mapping[str, float], count: int) -> None:
        for name in left:
            left[name] -= round(size.get(name, 0) * count)

    for group, size in zip(groups, sizes, strict=True):
        group.update(min=0, max=group["count"])
        take(size, group["count"])
    for _ in range(most_nodes // len(groups)):
        for group, size in zip(groups, sizes, strict=True):
            if all(size.get(name, 0) <= amount for name, amount in left.items()):
                group["max"] += 1
                take(size, 1)
    if replicas >= 0:
        for group in groups:
            group.update(min=group["max"], count=group["max"])
