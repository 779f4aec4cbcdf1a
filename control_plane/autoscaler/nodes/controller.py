"""The node autoscaler's main loop, which scans the cluster every scan interval and adds or removes nodes.

This module reads the provider and the cluster and cleans up failed scale-ups. `up.growth` and `down.shrinking` do the
scaling, using rules kept in separate modules without I/O. If the provider is unreachable or reports an invalid group,
the affected groups are not touched and the status ConfigMap says why.

Upstream: core/static_autoscaler.go.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from typing import ClassVar, Final

from argosy import logs
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.nodes.cluster_state import (
    ClusterStateRegistry,
    GroupState,
    as_counted,
    created_s,
    is_healthy,
    is_ready,
)
from argosy.control_plane.autoscaler.nodes.down import drain
from argosy.control_plane.autoscaler.nodes.down.shrinking import Shrinking
from argosy.control_plane.autoscaler.nodes.look import Look
from argosy.control_plane.autoscaler.nodes.provider import (
    Instance,
    InstanceState,
    NeedsNodes,
    NodeProvider,
    Offer,
    ProviderError,
    read,
)
from argosy.control_plane.autoscaler.nodes.provider_choice import open_provider
from argosy.control_plane.autoscaler.nodes.simulation import Simulation
from argosy.control_plane.autoscaler.nodes.status import NAMESPACE, Report, StatusText, reference
from argosy.control_plane.autoscaler.nodes.up import scale_up
from argosy.control_plane.autoscaler.nodes.up.growth import Growth
from argosy.control_plane.autoscaler.nodes.vanished import Vanished
from argosy.control_plane.scheduler.framework.plugins import default_profile
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.volume_claims import VolumeClaims
from argosy.controller import NODE_INDEX, Context, Controller, Loop, by_node
from argosy.lookup.resource_names import (
    CONFIG_MAPS,
    CSI_DRIVERS,
    CSI_NODES,
    CSI_STORAGE_CAPACITIES,
    DAEMON_SETS,
    DISRUPTION_BUDGETS,
    NAMESPACES,
    NODES,
    PERSISTENT_VOLUME_CLAIMS,
    PODS,
    STORAGE_CLASSES,
    VOLUME_ATTACHMENTS,
    VOLUMES,
)
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

log = logs.get("autoscaler.nodes.controller")


UNSCHEDULABLE_INDEX: Final = "unschedulable"
PROVIDER_ID_INDEX: Final = "providerID"


def _by_unschedulable(pod: JsonObject) -> Iterable[str]:
    return ("",) if scale_up.is_unschedulable(pod) else ()


def _by_provider_id(node: JsonObject) -> Iterable[str]:
    return (found,) if (found := meta.spec(node).get("providerID")) else ()


class NodeAutoscaler(Controller[Config]):
    name = "cluster-autoscaler"
    watches = (
        PODS,
        NODES,
        NAMESPACES,
        DAEMON_SETS,
        DISRUPTION_BUDGETS,
        PERSISTENT_VOLUME_CLAIMS,
        VOLUMES,
        STORAGE_CLASSES,
        CSI_DRIVERS,
        CSI_NODES,
        CSI_STORAGE_CAPACITIES,
        VOLUME_ATTACHMENTS,
    )
    writes = (PODS, NODES, CONFIG_MAPS)
    provider: ClassVar[NodeProvider | None] = None
    """A provider set by tests. If None, the configured provider is opened."""

    def __init__(self, context: Context[Config]) -> None:
        super().__init__(context)
        self.registry = ClusterStateRegistry(self.config)
        self._provider: NodeProvider = self.provider or open_provider(self.config, self.host)
        self._pods = self.informer(PODS)
        self._nodes = self.informer(NODES)
        self._pods.add_index(NODE_INDEX, by_node)
        self._pods.add_index(UNSCHEDULABLE_INDEX, _by_unschedulable)
        self._nodes.add_index(PROVIDER_ID_INDEX, _by_provider_id)
        if isinstance(self._provider, NeedsNodes):
            self._provider.use_nodes(self._node_of)
        claims = VolumeClaims(context.informers, self._pods, context.client, lambda: None)
        self._profile = default_profile(claims=claims)
        self._status = StatusText()
        self._vanished = Vanished(self._provider, self.writer(NODES), self.events)
        self._last_states: dict[str, GroupState] = {}
        """The last known group states, which are reported while the provider is unreachable."""
        self._growth = Growth(self, self._provider, self.registry)
        self._shrinking = Shrinking(self, self._provider)
        self._problems: dict[str, str] = {}
        """The last problem reported for each group ("" for the whole cluster), so that it is reported only once."""
        self._log_object = reference(self.config.status_config_map_name)

    async def reconcile(self, key: str) -> float | None:
        return None

    def loops(self) -> tuple[Loop, ...]:
        return (self._scan_forever,)

    def _node_of(self, instance: str) -> JsonObject | None:
        return next(iter(self._nodes.by_index(PROVIDER_ID_INDEX, instance)), None) or self._nodes.get(instance)

    async def _scan_forever(self) -> None:
        try:
            await self._shrinking.tidy()
            while True:
                try:
                    await self.scan()
                except (ApiError, ProviderError) as error:
                    log.warning("node autoscaler scan failed", error=error.message)
                await asyncio.sleep(self.config.scan_interval)
        finally:
            await self._shrinking.close()
            await self._provider.close()

    async def scan(self) -> None:
        """Run one scan. Raises ApiError or ProviderError if a request fails.

        Each step runs only if the previous one had nothing to do: an unhealthy cluster stops everything, failed
        instances are deleted before new ones are requested, and a scan that scales up does not scale down.
        """
        now_s = self.host.clock.now()
        report = Report(nodes=list(self._nodes.list()))
        try:
            offer = await read(self._provider)
        except ProviderError as error:
            self._hold(report, f"the node provider is unavailable: {error.message}")
            report.states = self._last_states
            await self._tell(report, now_s)
            return
        await self._vanished.remove(offer, list(self._nodes.list()), now_s)
        self._shrinking.collect(offer, now_s)
        gpu_label = offer.gpu_label
        report.nodes = [as_counted(node, self.config, gpu_label) for node in self._nodes.list()]
        states, late = self.registry.look(offer, report.nodes, self._shrinking.going_instances(), now_s)
        report.states = self._last_states = states
        for item in late:
            limit = f"{states[item.group].settings.max_node_provision_time:.0f}s"
            text = f"Nodes added to group {item.group} failed to register within {limit}"
            self.events.event(self._log_object, "Warning", "ScaleUpTimedOut", text)
        self._say_problems(states)
        if not is_healthy(report.nodes, self.config, now_s):
            self._hold(
                report,
                "too many nodes are not ready: autoscaling is suspended until they become ready or are removed",
            )
        elif not self.config.scale_up_from_zero and not any(map(is_ready, report.nodes)):
            self._hold(report, "the cluster has no ready node, and --scale-up-from-zero is off")
        elif await self._repair(states, offer, now_s):
            self._shrinking.start_over()
        else:
            self._problems.pop("", None)
            await self._scale(report, gpu_label, now_s)
        pauses = {name: self.registry.backoff.current(name, now_s) for name in states}
        report.pauses = {name: pause for name, pause in pauses.items() if pause is not None}
        await self._tell(report, now_s)

    async def _scale(self, report: Report, gpu_label: str, now_s: float) -> None:
        nodes = [node for node in report.nodes if not self._shrinking.is_going(meta.name(node))]
        going = [node for node in report.nodes if self._shrinking.is_going(meta.name(node))]
        pods = self._wanting(now_s)
        look = Look(now_s, nodes, going, report.states, gpu_label, pods, lambda: self._simulation(nodes))
        grown = await self._growth.grow(look)
        self._shrinking.pause(grown, now_s + self.config.scale_down_delay_after_add)
        if grown or any(state.upcoming for state in report.states.values()):
            report.scale_up = "InProgress"
        if not grown and self.config.scale_down_enabled:
            verdict = await self._shrinking.shrink(look)
            report.kept = verdict.unremovable
            for item in verdict.unneeded.values():
                report.candidates.setdefault(item.group, []).append(item.name)

    # ---- what is wrong

    def _hold(self, report: Report, problem: str) -> None:
        report.healthy, report.problem = False, problem
        self._shrinking.start_over()
        self._complain("", problem)

    def _complain(self, group: str, problem: str) -> None:
        if self._problems.get(group) != problem:
            log.warning("node autoscaling is suspended", group=group, problem=problem)
            self.events.event(self._log_object, "Warning", "NodeGroupsHeld", problem)
            self._problems[group] = problem

    def _say_problems(self, states: dict[str, GroupState]) -> None:
        for name, state in states.items():
            if state.problem:
                self._complain(name, f"cannot scale node group {name}: {state.problem}")
            else:
                self._problems.pop(name, None)

    async def _repair(self, states: dict[str, GroupState], offer: Offer, now_s: float) -> bool:
        """Clean up instances that failed or never registered, backing off on failures.

        Return whether there were any.
        """
        found = False
        for name, state in states.items():
            if state.problem:
                continue
            if state.failed:
                first = state.failed[0]
                code = first.error_code or (first.error_class.value if first.error_class else "Other")
                count = len(state.failed)
                text = f"Failed adding {count} nodes to group {name} due to {code}: {first.error_message}"
                self.registry.failed(name, now_s, code, first.error_message)
                self.events.event(self._log_object, "Warning", "FailedToScaleUpGroup", text)
            if state.failed or state.overdue:
                await self._give_up_lost(state, offer.instances[name])
                found = True
            if state.not_coming:
                log.info(
                    "lowering the target size because requested nodes were never created",
                    group=name,
                    count=state.not_coming,
                )
                try:
                    await self._provider.decrease_target(name, state.not_coming)
                except ProviderError as error:
                    log.warning("cannot lower the target size", group=name, error=error.message)
                found = True
        return found

    async def _give_up_lost(self, state: GroupState, instances: Sequence[Instance]) -> None:
        name = state.group.name
        if state.group.options.zero_or_max_node_scaling:
            await self._give_up(name, [item.name for item in instances if item.state is not InstanceState.DELETING])
            return
        if state.failed:
            await self._give_up(name, [item.name for item in state.failed])
        for instance in state.overdue:
            if await self._give_up(name, [instance.name]):
                text = f"Removed unregistered node {instance.name}"
                self.events.event(self._log_object, "Normal", "DeleteUnregistered", text)

    async def _give_up(self, group: str, names: Sequence[str]) -> bool:
        try:
            await self._provider.delete_nodes(group, names)
        except ProviderError as error:
            text = f"Failed to remove node {', '.join(names)}: {error.message}"
            self.events.event(self._log_object, "Warning", "DeleteUnregisteredFailed", text)
            return False
        return True

    # ---- the cluster

    def _wanting(self, now_s: float) -> list[PodInfo]:
        waiting = self._pods.by_index(UNSCHEDULABLE_INDEX, "")
        born = {meta.uid(pod): created_s(pod, now_s) for pod in waiting}
        for pod in waiting:
            if scale_up.delay_s(pod) is None:
                text = f"the annotation {scale_up.DELAY} is ignored: expected a duration such as 600s"
                self.events.event(pod, "Warning", "InvalidScaleUpDelay", text)
        return scale_up.wanting(waiting, now_s, born, self.config)

    def _simulation(self, nodes: Sequence[JsonObject]) -> Simulation:
        placed = [
            (PodInfo.of(pod), str(meta.spec(pod)["nodeName"]))
            for pod in self._pods.list()
            if meta.spec(pod).get("nodeName") and not drain.is_over(pod)
        ]
        spaces = {meta.name(space): meta.labels(space) for space in self.informer(NAMESPACES).list()}
        return Simulation(filter(is_ready, nodes), placed, spaces, self._profile)

    # ---- telling

    async def _tell(self, report: Report, now_s: float) -> None:
        if not self.config.write_status_configmap:
            return
        config_map = self._status.config_map(self.config.status_config_map_name, report, now_s)
        maps = self.writer(CONFIG_MAPS)
        changes = {"metadata": {"annotations": config_map["metadata"]["annotations"]}, "data": config_map["data"]}
        try:
            await maps.patch(meta.name(config_map), changes, namespace=NAMESPACE)
        except ApiError as error:
            if error.code != 404:
                raise
            await maps.create(config_map)
