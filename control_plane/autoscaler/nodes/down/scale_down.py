"""Which nodes are not needed, since when, and which of them go now. Pure.

A node is not needed when little of it is asked for, nothing on it must stay, and its pods fit elsewhere: its removal
is simulated, one node after the other, so that two nodes never count on each other. Upstream: core/scaledown/planner,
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
    """A node that could go."""

    node: JsonObject
    group: str
    move: Move
    utilization: float
    instance: str
    """The provider's name for it."""

    @property
    def name(self) -> str:
        return meta.name(self.node)


@dataclass
class ScaleDownVerdict:
    unneeded: dict[str, Unneeded] = field(default_factory=dict)
    unremovable: dict[str, str] = field(default_factory=dict)
    """Other nodes of groups, and why they stay."""


def utilization(node: JsonObject, pods: Iterable[JsonObject], settings: Settings) -> float:
    """The larger of the shares of cpu and memory that pods ask for; of a node with GPUs the share of those.

    What pods ask for that do not count is no part of the node either.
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
    """The simulation has only nodes that pods may go to; it is used up."""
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
            verdict.unremovable[item.name] = "it is to take pods of others"
        elif not item.move.empty and 0 < settings.scale_down_non_empty_candidates_count <= tried:
            verdict.unremovable[item.name] = "not looked at yet"
        else:
            tried += not item.move.empty
            # Anew: what nodes before it will evict is no longer there for it.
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
    """The pod that stays without a place, or nothing; then the simulation is without the node.

    Pods go to nodes that stay anyway, where they can: those that take them stay too.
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
    """What is under way, when it is decided what goes too."""

    drained: int
    """Nodes with pods that are being removed."""
    total: int


class Waiting:
    """Since when nodes are not needed. One look in which a node is needed starts its time anew."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self.since_s: dict[str, float] = {}

    def look(self, unneeded: Mapping[str, Unneeded], now_s: float) -> None:
        self.since_s = {name: self.since_s.get(name, now_s) for name in unneeded}

    def due(
        self, verdict: ScaleDownVerdict, states: Mapping[str, GroupState], going: Going, totals: Totals, now_s: float
    ) -> list[list[Unneeded]]:
        """Those of `states` that go now, as they must go together: long enough unneeded, within the minimum of their
        group and of the cluster, and within what may go at once. They are taken off `totals`."""
        room = {name: removable(state) for name, state in states.items()}
        free = self._settings.max_scale_down_parallelism - going.total
        drains = self._settings.max_drain_parallelism - going.drained
        found = []
        for batch in self._batches(verdict, states, now_s):
            state, nodes = states[batch[0].group], [item.node for item in batch]
            drained = sum(not item.move.empty for item in batch)
            if state.group.options.zero_or_max_node_scaling and len(batch) < len(state.registered_nodes):
                reason = "its group goes only as a whole"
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
        """Of nodes that have waited long enough; each is alone, unless its group has all its nodes or none."""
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
    """How many nodes a group can lose: by its target, and by the nodes that are there, whichever says less.

    A node on its way out stands in the target until the provider was told.
    """
    there = len(state.ready) + len(state.unready) + len(state.starting)
    return min(state.group.target_size - state.still_counted, there) - state.group.min_size
