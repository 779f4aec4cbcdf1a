"""Track node groups across scans: which nodes exist, which are still expected, and which never arrived.

This module does no I/O, and callers pass in the time. Upstream: clusterstate/clusterstate.go.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.autoscaler.node_config import NodeAutoscalerConfig
from argosy.control_plane.autoscaler.nodes import gpus
from argosy.control_plane.autoscaler.nodes.backoff import NodeGroupBackoff
from argosy.control_plane.autoscaler.nodes.provider import Instance, InstanceState, NodeGroup, ProviderSnapshot
from argosy.control_plane.autoscaler.nodes.taints import is_startup_taint
from argosy.objects import conditions, meta
from argosy.objects.times import parse_rfc3339
from argosy.objects.types import JsonObject

NOT_READY_TAINTS: Final = frozenset(
    f"node.kubernetes.io/{name}" for name in ("not-ready", "disk-pressure", "network-unavailable")
)
NOT_READY_CONDITIONS: Final = ("DiskPressure", "NetworkUnavailable")
"""The node conditions that make a node count as not ready when they are true."""


@dataclass
class GroupState:
    """The state of one node group in one scan."""

    group: NodeGroup
    problem: str = ""
    """The reason why the group is not being scaled, or empty."""
    settings: NodeAutoscalerConfig = field(default_factory=NodeAutoscalerConfig)
    """The global flags, overridden by the group's own options."""
    ready: list[JsonObject] = field(default_factory=list)
    starting: list[JsonObject] = field(default_factory=list)
    """Nodes that are registered and not ready, but still within their startup time."""
    unready: list[JsonObject] = field(default_factory=list)
    instance_names: dict[str, str] = field(default_factory=dict)
    """Maps each Node's name to the provider's instance name."""
    deleting: list[str] = field(default_factory=list)
    pending_deletions: int = 0
    """The number of `deleting` instances that the target size still includes, because the provider has not been
    called yet.
    """
    unregistered: list[Instance] = field(default_factory=list)
    long_unregistered: list[Instance] = field(default_factory=list)
    """Instances that did not register as Nodes in time."""
    failed: list[Instance] = field(default_factory=list)
    """Instances that the provider failed to create."""
    missing_instances: int = 0
    """The part of the target size that has had no instance for longer than the maximum provision time."""

    @property
    def registered_nodes(self) -> list[JsonObject]:
        """The group's Node objects, whether ready, starting or unready."""
        return [*self.ready, *self.starting, *self.unready]

    @property
    def upcoming_count(self) -> int:
        """The number of nodes that were requested and are not ready yet."""
        lost = (
            len(self.unready)
            + len(self.long_unregistered)
            + len(self.failed)
            + self.missing_instances
            + self.pending_deletions
        )
        return max(0, self.group.target_size - len(self.ready) - lost)


@dataclass(frozen=True)
class ScaleUpRequest:
    """A scale-up that is in progress."""

    increase: int
    at_s: float
    deadline_s: float


@dataclass(frozen=True)
class TimedOutScaleUp:
    """A request to add `increase` nodes to a node group that did not complete in time."""

    group: str
    increase: int


class ClusterStateRegistry:
    """The node group state that persists between scans. Call `update_groups` after each read of the provider."""

    def __init__(self, settings: NodeAutoscalerConfig) -> None:
        self._settings = settings
        self.backoff = NodeGroupBackoff(settings)
        self.requests: dict[str, ScaleUpRequest] = {}
        self._unregistered_s: dict[str, float] = {}
        self._missing_s: dict[str, float] = {}
        """For each group, the time since which its target size has exceeded its number of instances."""

    def register_scale_up(self, group: NodeGroup, count: int, now_s: float) -> None:
        """Record that `count` more nodes were requested from the group, and restart the deadline for their
        arrival.
        """
        before = self.requests.get(group.name)
        total = count + (before.increase if before is not None else 0)
        expected_s = now_s + group.options.apply_to(self._settings).max_node_provision_time
        self.requests[group.name] = ScaleUpRequest(total, now_s, expected_s)
        self._missing_s.pop(group.name, None)

    def register_failed_scale_up(self, group: str, now_s: float, code: str, message: str) -> None:
        """Record a failed scale-up: drop the request and put the group into backoff."""
        self.requests.pop(group, None)
        self.backoff.record_failure(group, now_s, code, message)

    def update_groups(
        self, snapshot: ProviderSnapshot, nodes: Iterable[JsonObject], deleting: Mapping[str, bool], now_s: float
    ) -> tuple[dict[str, GroupState], list[TimedOutScaleUp]]:
        """Return the state of every group, and the scale-ups that timed out, whose groups go into backoff.

        `deleting` maps each instance that is being removed to whether the provider has accepted its deletion.
        """
        by_name: dict[str, JsonObject] = {}
        by_provider: dict[str, JsonObject] = {}
        for node in nodes:
            by_name[meta.name(node)] = node
            provider_id = str(meta.spec(node).get("providerID") or "")
            if provider_id:
                by_provider[provider_id] = node
        self.backoff.remove_stale(now_s)
        states = {}
        seen: dict[str, None] = {}
        for name, group in snapshot.groups.items():
            state = states[name] = GroupState(
                group, snapshot.problems.get(name, ""), group.options.apply_to(self._settings)
            )
            for instance in snapshot.instances.get(name, ()):
                found = by_provider.get(instance.provider_id) or by_name.get(instance.name)
                if found is not None:
                    state.instance_names[meta.name(found)] = instance.name
                self._classify_instance(state, instance, found, deleting, now_s, seen)
            if not state.problem:
                self._count_missing(state, len(snapshot.instances.get(name, ())), now_s)
        for gone in [name for name in self._unregistered_s if name not in seen]:
            del self._unregistered_s[gone]
        for gone in [name for name in self._missing_s if name not in states]:
            del self._missing_s[gone]
        return states, self._resolve_requests(states, now_s)

    def _classify_instance(
        self,
        state: GroupState,
        instance: Instance,
        node: JsonObject | None,
        deleting: Mapping[str, bool],
        now_s: float,
        seen: dict[str, None],
    ) -> None:
        if instance.state is InstanceState.DELETING or instance.name in deleting:
            state.deleting.append(instance.name)
            accepted = instance.state is InstanceState.DELETING or deleting[instance.name]
            state.pending_deletions += not accepted
        elif node is not None:
            if is_node_ready(node):
                state.ready.append(node)
            elif now_s - creation_time_s(node, now_s) < state.settings.max_node_startup_time:
                state.starting.append(node)
            else:
                state.unready.append(node)
        elif instance.error_class is not None:
            state.failed.append(instance)
        else:
            seen[instance.name] = None
            since_s = self._unregistered_s.setdefault(instance.name, now_s)
            late = now_s - since_s >= state.settings.max_node_provision_time
            (state.long_unregistered if late else state.unregistered).append(instance)

    def _count_missing(self, state: GroupState, instances: int, now_s: float) -> None:
        name = state.group.name
        missing = state.group.target_size - (instances - len(state.deleting) + state.pending_deletions)
        if missing <= 0:
            self._missing_s.pop(name, None)
            return
        since_s = self._missing_s.setdefault(name, now_s)
        if now_s - since_s >= state.settings.max_node_provision_time:
            state.missing_instances = missing

    def _resolve_requests(self, states: Mapping[str, GroupState], now_s: float) -> list[TimedOutScaleUp]:
        late = []
        for name, request in list(self.requests.items()):
            state = states.get(name)
            if state is None:
                del self.requests[name]
            elif state.problem:
                continue
            elif state.upcoming_count == 0 and not (
                state.long_unregistered or state.failed or state.missing_instances
            ):
                del self.requests[name]
                self.backoff.record_success(name)
            elif now_s >= request.deadline_s:
                del self.requests[name]
                late.append(TimedOutScaleUp(name, request.increase))
                self.backoff.record_failure(
                    name, now_s, "timeout", f"{request.increase} nodes did not come up in time"
                )
        return late


def creation_time_s(obj: JsonObject, default_s: float) -> float:
    """Return the object's creationTimestamp as Unix time, or `default_s` if it is missing or invalid."""
    try:
        return parse_rfc3339(str(meta.metadata(obj).get("creationTimestamp", "")))
    except ValueError:
        return default_s


def is_node_ready(node: JsonObject) -> bool:
    """Return whether pods can be scheduled on the node. Upstream: utils/kubernetes/ready.go.

    A node that has just become Ready keeps its not-ready taint until the node controller notices. It counts as not
    ready until then, so that it is not mistaken for an unneeded node.
    """
    if any(taint.get("key") in NOT_READY_TAINTS for taint in meta.spec(node).get("taints") or ()):
        return False
    return conditions.is_true(node, "Ready") and not any(
        conditions.is_true(node, kind) for kind in NOT_READY_CONDITIONS
    )


def mark_unready_if_starting(node: JsonObject, settings: NodeAutoscalerConfig, gpu_label: str) -> JsonObject:
    """Return a copy of the node with Ready set to False if it is still starting, and otherwise the node itself.

    A node is still starting if it has a startup taint, or has the label `gpu_label` but no allocatable GPUs because
    their driver is not installed yet. The autoscaler counts such a node as on its way, so the pods that wait for it
    do not trigger another scale-up.
    """
    is_starting = any(is_startup_taint(taint, settings) for taint in meta.spec(node).get("taints") or ())
    lacks_driver = gpu_label in meta.labels(node) and not gpus.gpu_resource_name(node)
    if not is_starting and not lacks_driver:
        return node
    return {**node, "status": {**meta.status(node), "conditions": [{"type": "Ready", "status": "False"}]}}


def is_cluster_healthy(nodes: Iterable[JsonObject], settings: NodeAutoscalerConfig, now_s: float) -> bool:
    """Return whether the number of unready nodes is low enough for autoscaling to continue.

    When many nodes are unready, the fault is more likely in status reporting than in the nodes.
    """
    total = unready = 0
    for node in nodes:
        total += 1
        young = now_s - creation_time_s(node, now_s) < settings.max_node_startup_time
        unready += not is_node_ready(node) and not young
    if unready <= settings.ok_total_unready_count:
        return True
    return unready * 100 <= settings.max_total_unready_percentage * total
