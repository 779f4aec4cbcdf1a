"""Decide which nodes are unneeded, track for how long, and choose the ones to remove now.

A node is unneeded if its utilization is low, no pod blocks its drain, and its pods fit on other nodes. Removals are
simulated one after another, so that two nodes never rely on each other's capacity. Upstream: core/scaledown/planner,
eligibility, unneeded.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.autoscaler.node_config import Settings
from argosy.control_plane.autoscaler.nodes import gpus
from argosy.control_plane.autoscaler.nodes.cluster_state import GroupState, is_ready
from argosy.control_plane.autoscaler.nodes.down import drain
from argosy.control_plane.autoscaler.nodes.down.drain import Budgets, Move
from argosy.control_plane.autoscaler.nodes.simulation import Simulation
from argosy.control_plane.autoscaler.nodes.totals import Totals
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.scheduling import resources

DISABLED: Final = "cluster-autoscaler.kubernetes.io/scale-down-disabled"


@dataclass(frozen=True)
class Unneeded:
    """A node that is a candidate for removal."""

    node: JsonObject
    group: str
    move: Move
    utilization: float
    instance: str
    """The provider's name for the node's instance."""

    @property
    def name(self) -> str:
        return meta.name(self.node)


@dataclass
class ScaleDownVerdict:
    unneeded: dict[str, Unneeded] = field(default_factory=dict)
    unremovable: dict[str, str] = field(default_factory=dict)
    """The reason why each other node in a node group cannot be removed, by node name."""


def utilization(node: JsonObject, pods: Iterable[JsonObject], settings: Settings) -> float:
    """Return the larger of the requested fractions of CPU and memory or, on a GPU node, that of its GPUs.

    The requests of ignored DaemonSet and mirror pods are subtracted from the node's allocatable resources.
    """
    room: Counter[str] = Counter(resources.allocatable(node))
    asked: Counter[str] = Counter()
    for pod in pods:
        if drain.is_over(pod):
            continue
        if (settings.ignore_daemonsets_utilization and drain.is_daemon(pod)) or (
            settings.ignore_mirror_pods_utilization and drain.is_mirror(pod)
        ):
            room.subtract(resources.pod_requests(pod))
        else:
            asked.update(resources.pod_requests(pod))
    gpu = gpus.resource(node)
    names = (gpu,) if gpu else (resources.CPU, resources.MEMORY)
    return max(asked[name] / room[name] if room[name] > 0 else float(asked[name] > 0) for name in names)


def judge(
    states: Mapping[str, GroupState],
    pods_on: Mapping[str, Sequence[JsonObject]],
    budgets: Budgets,
    simulation: Simulation,
    settings: Settings,
    now_s: float,
) -> ScaleDownVerdict:
    """Sort the groups' nodes into unneeded and unremovable.

    `simulation` must contain only nodes that can accept pods. It is modified, and so is `budgets`.
    """
    verdict = ScaleDownVerdict()
    candidates: list[Unneeded] = []
    for name, state in states.items():
        if state.problem:
            continue
        for node in [*state.ready, *state.unready]:
            used = utilization(node, pods_on.get(meta.name(node), ()), state.settings)
            reason = _stays(node, used, state.settings)
            if reason:
                verdict.unremovable[meta.name(node)] = reason
            else:
                move = drain.move(pods_on.get(meta.name(node), ()), budgets, settings, now_s)
                instance = state.instance_names.get(meta.name(node), meta.name(node))
                candidates.append(Unneeded(node, name, move, used, instance))
    candidates.sort(key=lambda item: (not item.move.empty, bool(item.move.pods), item.utilization, item.name))
    taking: dict[str, None] = {}
    names = {item.name: None for item in candidates}
    tried = 0
    for item in candidates:
        if item.move.blocking is not None:
            verdict.unremovable[item.name] = f"{item.move.blocking.reason.value}: {meta.key(item.move.blocking.pod)}"
        elif item.name in taking:
            verdict.unremovable[item.name] = "it is the destination for pods from other nodes"
        elif not item.move.empty and 0 < settings.scale_down_non_empty_candidates_count <= tried:
            verdict.unremovable[item.name] = "not checked yet"
        else:
            tried += not item.move.empty
            # Check again, because the nodes before this one have used up some of the PDB allowance.
            fresh = drain.move(pods_on.get(item.name, ()), budgets, settings, now_s)
            if fresh.blocking is not None:
                verdict.unremovable[item.name] = f"{fresh.blocking.reason.value}: {meta.key(fresh.blocking.pod)}"
                continue
            left = _try_removal(item, simulation, names, taking)
            if left:
                verdict.unremovable[item.name] = f"pod {left} fits on no other node"
                continue
            budgets.spend(pod for pod in item.move.pods if not meta.is_deleting(pod))
            verdict.unneeded[item.name] = item
    return verdict


def _stays(node: JsonObject, used: float, settings: Settings) -> str:
    if meta.annotations(node).get(DISABLED) == "true":
        return "scale-down is disabled by its annotation"
    if meta.is_deleting(node):
        return "its Node is being deleted"
    if not is_ready(node):
        return "" if settings.scale_down_unready_enabled else "it is not ready"
    if gpus.resource(node):
        return f"GPU utilization {used:.2f}" if used >= settings.scale_down_gpu_utilization_threshold else ""
    return f"utilization {used:.2f}" if used >= settings.scale_down_utilization_threshold else ""


def _try_removal(
    item: Unneeded, simulation: Simulation, candidates: Mapping[str, None], taking: dict[str, None]
) -> str:
    """Simulate removing a node. Return "" on success, or undo it and return the key of a pod that fits nowhere.

    Pods are placed on non-candidate nodes where possible. Nodes that receive pods are added to `taking`, and are
    kept.
    """
    there = item.name in simulation
    before = simulation.pods_on(item.name)
    simulation.remove_node(item.name)
    moved: list[tuple[PodInfo, str]] = []
    for pod in item.move.pods:
        if meta.is_deleting(pod):
            continue
        info = PodInfo.of(_unbound(pod))
        target = simulation.place(info, lambda name: name not in candidates) or simulation.place(info)
        if not target:
            for other, _ in moved:
                simulation.take(other)
            if there:
                simulation.add_node(item.node)
                for own in before:
                    simulation.put(own, item.name)
            return info.key
        moved.append((info, target))
    taking.update(dict.fromkeys(target for _, target in moved))
    return ""


def _unbound(pod: JsonObject) -> JsonObject:
    spec = {key: value for key, value in meta.spec(pod).items() if key != "nodeName"}
    return {**pod, "spec": spec}


@dataclass(frozen=True)
class Going:
    """The removals already in progress, which count against the parallelism limits."""

    drained: int
    """The number of non-empty nodes that are being removed."""
    total: int


class Waiting:
    """Tracks how long each node has been unneeded. One scan in which it is needed resets its timer."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self.since_s: dict[str, float] = {}

    def look(self, unneeded: Mapping[str, Unneeded], now_s: float) -> None:
        self.since_s = {name: self.since_s.get(name, now_s) for name in unneeded}

    def due(
        self, verdict: ScaleDownVerdict, states: Mapping[str, GroupState], going: Going, totals: Totals, now_s: float
    ) -> list[list[Unneeded]]:
        """Return the batches of nodes from the groups in `states` to remove now, and subtract them from `totals`.

        A batch must have been unneeded for long enough, and must respect the group's and the cluster's minimums and
        the parallelism limits.
        """
        room = {name: removable(state) for name, state in states.items()}
        free = self._settings.max_scale_down_parallelism - going.total
        drains = self._settings.max_drain_parallelism - going.drained
        found = []
        for batch in self._batches(verdict, states, now_s):
            state, nodes = states[batch[0].group], [item.node for item in batch]
            drained = sum(not item.move.empty for item in batch)
            if state.group.options.zero_or_max_node_scaling and len(batch) < len(state.registered_nodes):
                reason = "its group can only be removed as a whole"
            elif room[state.group.name] < len(batch):
                reason = "its group is at its minimum size"
            else:
                reason = totals.keeps(nodes)
            if reason:
                verdict.unremovable.update((item.name, reason) for item in batch)
            elif free > 0 and (drains > 0 or not drained):
                room[state.group.name] -= len(batch)
                free -= len(batch)
                drains -= drained
                totals.remove(nodes)
                found.append(batch)
        return found

    def _batches(
        self, verdict: ScaleDownVerdict, states: Mapping[str, GroupState], now_s: float
    ) -> list[list[Unneeded]]:
        """Batch the nodes that have waited long enough: one per batch, or together if the group is all-or-nothing."""
        batches: dict[tuple[str, str], list[Unneeded]] = {}
        for item in verdict.unneeded.values():
            state = states.get(item.group)
            if state is None:
                continue
            settings = state.settings
            wait_s = settings.scale_down_unneeded_time if is_ready(item.node) else settings.scale_down_unready_time
            if now_s - self.since_s[item.name] < wait_s:
                continue
            if item.move.finishing:
                verdict.unremovable[item.name] = f"it waits for {meta.key(item.move.finishing[0])} to complete"
                continue
            key = (item.group, "" if state.group.options.zero_or_max_node_scaling else item.name)
            batches.setdefault(key, []).append(item)
        return list(batches.values())


def removable(state: GroupState) -> int:
    """Return how many nodes a group can lose, based on the lower of its target size and its registered nodes.

    A node that is being removed is part of the target size until the provider is called, so it is subtracted.
    """
    there = len(state.ready) + len(state.unready) + len(state.starting)
    return min(state.group.target_size - state.still_counted, there) - state.group.min_size
