"""Checks whether one pod fits on one node, which the kubelet does before it admits a pod.

The scheduler (control_plane/scheduler) runs the same checks on all nodes at once and uses the same messages.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.scheduling import node_affinity, ports, resources, taints

REASON_NODE_NAME = "node(s) didn't match the requested node name"
REASON_NODE_AFFINITY = "node(s) didn't match Pod's node affinity/selector"
REASON_NODE_PORTS = "node(s) didn't have free ports for the requested pod ports"
REASON_UNSCHEDULABLE = "node(s) were unschedulable"
REASON_TAINTS = "node(s) had untolerated taint(s)"
"""The reason for an untolerated taint. As upstream since 1.34, it omits taint names, which made it unreadable."""
REASON_TOO_MANY_PODS = "Too many pods"


def insufficient_reason(resource: str) -> str:
    """Return the scheduling failure message for a resource, such as `Insufficient cpu`."""
    return f"Insufficient {resource}"


def insufficient_resources(
    requested: Mapping[str, int], allocatable: Mapping[str, int], used: Mapping[str, int], pod_count: int
) -> list[str]:
    """Return the names of the resources that are insufficient for one more pod, which can include `pods`."""
    result = []
    if pod_count + 1 > allocatable.get(resources.PODS, 0):
        result.append(resources.PODS)
    for name, amount in requested.items():
        if amount > 0 and name != resources.PODS and amount > allocatable.get(name, 0) - used.get(name, 0):
            result.append(name)
    return result


def total_requests(pods: Iterable[JsonObject]) -> tuple[resources.ResourceAmounts, int]:
    """Return the pods' total requests and the number of pods."""
    total: resources.ResourceAmounts = {}
    count = 0
    for pod in pods:
        count += 1
        for name, amount in resources.pod_requests(pod).items():
            total[name] = total.get(name, 0) + amount
    return total, count


def fit_failure_reasons(pod: JsonObject, node: JsonObject, pods: Iterable[JsonObject]) -> list[str]:
    """Return the reasons why `pod` cannot run on `node` alongside `pods`, or an empty list if it can.

    Only NoExecute taints are checked. As upstream, the kubelet admits pods bound to it despite other taints, such as
    static pods and DaemonSet pods.
    """
    spec, name = meta.spec(pod), meta.name(node)
    result: list[str] = []
    if spec.get("nodeName") not in (None, "", name):
        result.append(REASON_NODE_NAME)
    if not node_affinity.node_matches_pod(pod, meta.labels(node), name):
        result.append(REASON_NODE_AFFINITY)
    taint = taints.first_untolerated(
        meta.spec(node).get("taints") or (), spec.get("tolerations") or (), (taints.NO_EXECUTE,)
    )
    if taint is not None:
        result.append(REASON_TAINTS)
    others = list(pods)
    if ports.has_port_conflict(ports.host_ports(pod), (port for other in others for port in ports.host_ports(other))):
        result.append(REASON_NODE_PORTS)
    used, count = total_requests(others)
    for resource in insufficient_resources(
        resources.pod_requests(pod), resources.node_allocatable(node), used, count
    ):
        result.append(REASON_TOO_MANY_PODS if resource == resources.PODS else insufficient_reason(resource))
    return result
