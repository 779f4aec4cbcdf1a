"""Track node groups across scans: which nodes exist, which are still expected, and which never arrived.

This module does no I/O, and callers pass in the time. Upstream: clusterstate/clusterstate.go.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.autoscaler.node_config import Settings
from argosy.control_plane.autoscaler.nodes import gpus
from argosy.control_plane.autoscaler.nodes.backoff import Backoff
from argosy.control_plane.autoscaler.nodes.provider import Group, Instance, InstanceState, Offer
from argosy.control_plane.autoscaler.nodes.taints import is_startup
from argosy.objects import conditions, meta
from argosy.objects.times import parse_rfc3339
from argosy.objects.types import JsonObject

NOT_READY_TAINTS: Final = frozenset(
    f"node.kubernetes.io/{name}" for name in ("not-ready", "disk-pressure", "network-unavailable")
)
NOT_READY_WITH: Final = ("DiskPressure", "NetworkUnavailable")
"""The node conditions that make a node count as not ready when they are true."""


@dataclass
class GroupState:
    """The state of one node group in one scan."""

    group: Group
    problem: str = ""
    """The reason why the group is not being scaled, or empty."""
    settings: Settings = field(default_factory=Settings)
    """The global flags, overridden by the group's own options."""
    ready: list[JsonObject] = field(default_factory=list)
    starting: list[JsonObject] = field(default_factory=list)
    """Nodes that are registered and not ready, but still within their startup time."""
    unready: list[JsonObject] = field(default_factory=list)
    instance_names: dict[str, str] = field(default_factory=dict)
    """Maps each Node's name to the provider's instance name."""
    going: list[str] = field(default_factory=list)
    still_counted: int = 0
    """The number of `going` instances that the target size still includes, because the provider has not been called
    yet.
    """
    unregistered: list[Instance] = field(default_factory=list)
    overdue: list[Instance] = field(default_factory=list)
    """Instances that did not register as Nodes in time."""
    failed: list[Instance] = field(default_factory=list)
    """Instances that the provider failed to create."""
    not_coming: int = 0
    """The part of the target size that has had no instance for longer than the maximum provision time."""

    @property
    def registered_nodes(self) -> list[JsonObject]:
        return [*self.ready, *self.starting, *self.unready]

    @property
    def upcoming(self) -> int:
        """The number of nodes that were requested and are not ready yet."""
        lost = len(self.unready) + len(self.overdue) + len(self.failed) + self.not_coming + self.still_counted
        return max(0, self.group.target_size - len(self.ready) - lost)


@dataclass(frozen=True)
class ScaleUpRequest:
    """A scale-up that is in progress."""

    increase: int
    at_s: float
    expected_s: float


@dataclass(frozen=True)
class TimedOut:
    group: str
    increase: int


class ClusterStateRegistry:
    """The node group state that persists between scans. Call `look` after each read of the provider."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self.backoff = Backoff(settings)
        self.requests: dict[str, ScaleUpRequest] = {}
        self._unregistered_s: dict[str, float] = {}
        self._missing_s: dict[str, float] = {}
        """For each group, the time since which its target size has exceeded its number of instances."""

    def asked(self, group: Group, count: int, now_s: float) -> None:
        before = self.requests.get(group.name)
        total = count + (before.increase if before is not None else 0)
        expected_s = now_s + group.options.over(self._settings).max_node_provision_time
        self.requests[group.name] = ScaleUpRequest(total, now_s, expected_s)
        self._missing_s.pop(group.name, None)

    def failed(self, group: str, now_s: float, code: str, message: str) -> None:
        """Record a failed scale-up: drop the request and put the group into backoff."""
        self.requests.pop(group, None)
        self.backoff.fail(group, now_s, code, message)

    def look(
        self, offer: Offer, nodes: Iterable[JsonObject], going: Mapping[str, bool], now_s: float
    ) -> tuple[dict[str, GroupState], list[TimedOut]]:
        """Return the state of every group, and the scale-ups that timed out, whose groups go into backoff.

        `going` maps each instance that is being removed to whether the provider has accepted its deletion.
        """
        by_name: dict[str, JsonObject] = {}
        by_provider: dict[str, JsonObject] = {}
        for node in nodes:
            by_name[meta.name(node)] = node
            provider_id = str(meta.spec(node).get("providerID") or "")
            if provider_id:
                by_provider[provider_id] = node
        self.backoff.forget_old(now_s)
        states = {}
        seen: dict[str, None] = {}
        for name, group in offer.groups.items():
            state = states[name] = GroupState(group, offer.problems.get(name, ""), group.options.over(self._settings))
            for instance in offer.instances.get(name, ()):
                found = by_provider.get(instance.provider_id) or by_name.get(instance.name)
                if found is not None:
                    state.instance_names[meta.name(found)] = instance.name
                self._sort(state, instance, found, going, now_s, seen)
            if not state.problem:
                self._count_missing(state, len(offer.instances.get(name, ())), now_s)
        for gone in [name for name in self._unregistered_s if name not in seen]:
            del self._unregistered_s[gone]
        for gone in [name for name in self._missing_s if name not in states]:
            del self._missing_s[gone]
        return states, self._settle(states, now_s)

    def _sort(
        self,
        state: GroupState,
        instance: Instance,
        node: JsonObject | None,
        going: Mapping[str, bool],
        now_s: float,
        seen: dict[str, None],
    ) -> None:
        if instance.state is InstanceState.DELETING or instance.name in going:
            state.going.append(instance.name)
            told = instance.state is InstanceState.DELETING or going[instance.name]
            state.still_counted += not told
        elif node is not None:
            if is_ready(node):
                state.ready.append(node)
            elif now_s - created_s(node, now_s) < state.settings.max_node_startup_time:
                state.starting.append(node)
            else:
                state.unready.append(node)
        elif instance.error_class is not None:
            state.failed.append(instance)
        else:
            seen[instance.name] = None
            since_s = self._unregistered_s.setdefault(instance.name, now_s)
            late = now_s - since_s >= state.settings.max_node_provision_time
            (state.overdue if late else state.unregistered).append(instance)

    def _count_missing(self, state: GroupState, instances: int, now_s: float) -> None:
        name = state.group.name
        missing = state.group.target_size - (instances - len(state.going) + state.still_counted)
        if missing <= 0:
            self._missing_s.pop(name, None)
            return
        since_s = self._missing_s.setdefault(name, now_s)
        if now_s - since_s >= state.settings.max_node_provision_time:
            state.not_coming = missing

    def _settle(self, states: Mapping[str, GroupState], now_s: float) -> list[TimedOut]:
        late = []
        for name, request in list(self.requests.items()):
            state = states.get(name)
            if state is None:
                del self.requests[name]
            elif state.problem:
                continue
            elif state.upcoming == 0 and not (state.overdue or state.failed or state.not_coming):
                del self.requests[name]
                self.backoff.succeed(name)
            elif now_s >= request.expected_s:
                del self.requests[name]
                late.append(TimedOut(name, request.increase))
                self.backoff.fail(name, now_s, "timeout", f"{request.increase} nodes did not come up in time")
        return late


def created_s(obj: JsonObject, default_s: float) -> float:
    try:
        return parse_rfc3339(str(meta.metadata(obj).get("creationTimestamp", "")))
    except ValueError:
        return default_s


def is_ready(node: JsonObject) -> bool:
    """Return whether pods can be scheduled on the node. Upstream: utils/kubernetes/ready.go.

    A node that has just become Ready keeps its not-ready taint until the node controller notices. It counts as not
    ready until then, so that it is not mistaken for an unneeded node.
    """
    if any(taint.get("key") in NOT_READY_TAINTS for taint in meta.spec(node).get("taints") or ()):
        return False
    return conditions.is_true(node, "Ready") and not any(conditions.is_true(node, kind) for kind in NOT_READY_WITH)


def as_counted(node: JsonObject, settings: Settings, gpu_label: str) -> JsonObject:
    """Return the node, marked as not ready if it still has a startup taint or its GPUs have no driver yet.

    It then counts as upcoming, so the pods it was added for do not trigger another scale-up.
    """
    is_starting = any(is_startup(taint, settings) for taint in meta.spec(node).get("taints") or ())
    lacks_driver = gpu_label in meta.labels(node) and not gpus.resource(node)
    if not is_starting and not lacks_driver:
        return node
    return {**node, "status": {**meta.status(node), "conditions": [{"type": "Ready", "status": "False"}]}}


def is_healthy(nodes: Iterable[JsonObject], settings: Settings, now_s: float) -> bool:
    """Return whether the number of unready nodes is low enough for autoscaling to continue.

    When many nodes are unready, the fault is more likely in status reporting than in the nodes.
    """
    total = unready = 0
    for node in nodes:
        total += 1
        young = now_s - created_s(node, now_s) < settings.max_node_startup_time
        unready += not is_ready(node) and not young
    if unready <= settings.ok_total_unready_count:
        return True
    return unready * 100 <= settings.max_total_unready_percentage * total
