"""Derives node groups from a cluster's Nodes: one for each pool, size, and set of taints and labels that matter."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, Final

from argosy._base.well_known import INSTANCE_TYPE_LABEL, ZONE_LABEL
from argosy._faults.manifests.fields import dig
from argosy._faults.manifests.placement import PER_NODE_LABELS, Placement
from argosy._faults.simulation.inputs.cluster.groups import GroupFields, choose_group_name
from argosy._faults.simulation.inputs.objects import ObjectSet
from argosy._faults.simulation.result import Note
from argosy._kube.objects import quantity
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.resources import parse_amounts

NODE_POOL_LABEL: Final = "karpenter.sh/nodepool"
CAPACITY_TYPE_LABEL: Final = "karpenter.sh/capacity-type"
_POOL_LABELS: Final = (
    *(NODE_POOL_LABEL, "eks.amazonaws.com/nodegroup", "alpha.eksctl.io/nodegroup-name", "argosy.dev/node-group"),
    *("cloud.google.com/gke-nodepool", "kubernetes.azure.com/agentpool", "agentpool", "kops.k8s.io/instancegroup"),
)
_SPOT_LABELS: Final = {
    CAPACITY_TYPE_LABEL: "spot",
    "eks.amazonaws.com/capacityType": "SPOT",
    "cloud.google.com/gke-spot": "true",
    "cloud.google.com/gke-preemptible": "true",
    "kubernetes.azure.com/scalesetpriority": "spot",
}
_PROVIDER_PREFIXES: Final = {
    "aks": "kubernetes.azure.com/",
    "eks": "eks.amazonaws.com/",
    "gke": "cloud.google.com/gke-",
}
_PASSING_TAINTS: Final = (
    *("node.kubernetes.io/", "node.cloudprovider.kubernetes.io/", "karpenter.sh/", "node.cilium.io/"),
    *("ToBeDeletedByClusterAutoscaler", "DeletionCandidateOfClusterAutoscaler"),
)
"""The prefixes of taints that describe a node's present state, and that other nodes of its group do not have."""


def group_nodes(objects: ObjectSet, placements: Sequence[Placement], notes: list[Note]) -> dict[str, GroupFields]:
    """Return the groups of the usable Nodes by name, and add what that assumes to `notes`."""
    relevant = {INSTANCE_TYPE_LABEL, *_SPOT_LABELS}.union(*(each.label_keys for each in placements))
    alike: dict[tuple[str, str], list[JsonObject]] = defaultdict(list)
    for key, node in objects.of_kinds("Node"):
        if reason := _find_reason_to_ignore(node):
            objects.ignored.append(Note(str(key), reason))
            continue
        labels, amounts = _read_labels(node), _read_allocatable(node)
        role = "control-plane" if "node-role.kubernetes.io/control-plane" in labels else "default"
        pool = next((labels[name] for name in _POOL_LABELS if name in labels), role)
        # Machines of one type differ by a few MiB of memory.
        size = amounts["cpu"], round(amounts["memory"] / 2**30), amounts.get("pods"), list_extended(amounts)
        shown = sorted(pair for pair in labels.items() if pair[0] in relevant and pair[0] not in PER_NODE_LABELS)
        alike[pool, repr((size, shown, read_taints(node)))].append(node)
    groups: dict[str, GroupFields] = {}
    for (pool, _), nodes in sorted(alike.items(), key=lambda item: (-len(item[1]), item[0])):
        name = choose_group_name(pool, groups)
        groups[name] = _build_fields(nodes)
        size_text = f"{groups[name]['cpus']:g} CPUs and {quantity.format_bytes(groups[name]['memory'])}"
        notes.append(
            Note(f"node group {name}", f"It stands for {len(nodes)} of the Nodes, with {size_text} allocatable.")
        )
    return groups


def find_provider(objects: ObjectSet) -> str:
    """Return the managed Kubernetes service whose labels the Nodes have, or an empty string."""
    keys = {key for _, node in objects.of_kinds("Node") for key in _read_labels(node)}
    return next((name for name, prefix in _PROVIDER_PREFIXES.items() for key in keys if key.startswith(prefix)), "")


def read_taints(node: Any) -> list[JsonObject]:
    """Return the lasting taints of a Node or of a template for one."""
    taints = [
        {name: value for name in ("key", "value", "effect") if (value := dig(taint, name, default=""))}
        for taint in dig(node, "spec", "taints", default=[])
    ]
    return sorted((taint for taint in taints if not taint.get("key", "").startswith(_PASSING_TAINTS)), key=repr)


def list_extended(amounts: Mapping[str, int]) -> dict[str, int]:
    """Return the extended resources and huge pages among some amounts."""
    return {name: amounts[name] for name in sorted(amounts) if amounts[name] and ("/" in name or "hugepages" in name)}


def _read_labels(node: JsonObject) -> dict[str, str]:
    return {key: str(value or "") for key, value in dig(node, "metadata", "labels", default={}).items()}


def _read_allocatable(node: JsonObject) -> Mapping[str, int]:
    return parse_amounts(
        dig(node, "status", "allocatable", default={}) or dig(node, "status", "capacity", default={})
    )


def _find_reason_to_ignore(node: JsonObject) -> str:
    conditions = dig(node, "status", "conditions", default=[])
    if any(dig(each, "type") == "Ready" and str(dig(each, "status")) != "True" for each in conditions):
        return "It is not ready."
    if dig(node, "spec", "unschedulable"):
        return "It is cordoned."
    amounts = _read_allocatable(node)
    return "" if amounts.get("cpu", 0) > 0 < amounts.get("memory", 0) else "It reports no allocatable CPU or memory."


def _build_fields(nodes: Sequence[JsonObject]) -> GroupFields:
    labels, amounts = list(map(_read_labels, nodes)), list(map(_read_allocatable, nodes))
    common = {key: value for key, value in labels[0].items() if all(each.get(key) == value for each in labels)}
    fields: GroupFields = {
        "count": len(nodes),
        "cpus": amounts[0]["cpu"] / 1000,
        "memory": min(each["memory"] for each in amounts),
        "resources": list_extended(amounts[0]),
        "labels": {key: value for key, value in common.items() if key not in PER_NODE_LABELS},
        "taints": read_taints(nodes[0]),
        "spot": bool(common.items() & _SPOT_LABELS.items()),
    }
    if storage := min(each.get("ephemeral-storage", 0) for each in amounts):
        fields["resources"]["ephemeral-storage"] = storage
    if "pods" in amounts[0]:
        fields["maxPods"] = amounts[0]["pods"]
    if zones := sorted(each[ZONE_LABEL] for each in labels if each.get(ZONE_LABEL)):
        fields["zones"] = zones
        fields["initialZones"] = zones
    return fields
