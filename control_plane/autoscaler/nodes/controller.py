"""The node autoscaler's main loop, which scans the cluster every scan interval and adds or removes nodes.

This module reads the provider and the cluster and cleans up failed scale-ups. `up.orchestrator` and `down.actuator`
do the scaling, using rules kept in separate modules without I/O. If the provider is unreachable or reports an invalid
group, the affected groups are not touched and the status ConfigMap says why. Upstream: core/static_autoscaler.go.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Iterable, Sequence
from typing import ClassVar, Final

from argosy import logs
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.nodes.cluster_snapshot import ClusterSnapshot
from argosy.control_plane.autoscaler.nodes.cluster_state import (
    ClusterStateRegistry,
    GroupState,
    creation_time_s,
    is_cluster_healthy,
    is_node_ready,
    mark_unready_if_starting,
)
from argosy.control_plane.autoscaler.nodes.down import drain
from argosy.control_plane.autoscaler.nodes.down.actuator import ScaleDownActuator
from argosy.control_plane.autoscaler.nodes.node_cleanup import OrphanedNodeCleaner
from argosy.control_plane.autoscaler.nodes.provider import (
    Instance,
    InstanceState,
    NodeLookupUser,
    NodeProvider,
    ProviderError,
    ProviderSnapshot,
    read_provider_snapshot,
)
from argosy.control_plane.autoscaler.nodes.provider_choice import open_provider
from argosy.control_plane.autoscaler.nodes.simulation import ClusterSimulation
from argosy.control_plane.autoscaler.nodes.status import NAMESPACE, ScanReport, StatusRenderer, config_map_reference
from argosy.control_plane.autoscaler.nodes.up import scale_up
from argosy.control_plane.autoscaler.nodes.up.orchestrator import ScaleUpOrchestrator
from argosy.control_plane.scheduler.framework.plugins import default_profile
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.volume_claims import PvcTracker
from argosy.controller import NODE_INDEX, Context, Controller, Loop, by_node
from argosy.lookup.resource_names import (
    CONFIG_MAPS,
    CSI_DRIVERS,
    CSI_NODES,
    CSI_STORAGE_CAPACITIES,
    DAEMON_SETS,
    NAMESPACES,
    NODES,
    PERSISTENT_VOLUME_CLAIMS,
    PERSISTENT_VOLUMES,
    POD_DISRUPTION_BUDGETS,
    PODS,
    STORAGE_CLASSES,
    VOLUME_ATTACHMENTS,
)
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

log = logs.get("autoscaler.nodes.controller")


UNSCHEDULABLE_INDEX: Final = "unschedulable"
TERMINATING_INDEX: Final = "terminating"
PROVIDER_ID_INDEX: Final = "providerID"


def _by_unschedulable(pod: JsonObject) -> Iterable[str]:
    return ("",) if scale_up.is_unschedulable(pod) else ()


def _by_terminating(pod: JsonObject) -> Iterable[str]:
    return ("",) if meta.is_deleting(pod) else ()


def _by_provider_id(node: JsonObject) -> Iterable[str]:
    return (found,) if (found := meta.spec(node).get("providerID")) else ()


class NodeAutoscaler(Controller[Config]):
    """The controller that adds nodes for unschedulable pods and removes unneeded ones, like the Cluster
    Autoscaler.
    """

    name = "cluster-autoscaler"
    watches = (
        PODS,
        NODES,
        NAMESPACES,
        DAEMON_SETS,
        POD_DISRUPTION_BUDGETS,
        PERSISTENT_VOLUME_CLAIMS,
        PERSISTENT_VOLUMES,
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
        self._provider: NodeProvider = self.open_provider()
        self._pods = self.informer(PODS)
        self._nodes = self.informer(NODES)
        self._pods.add_index(NODE_INDEX, by_node)
        self._pods.add_index(UNSCHEDULABLE_INDEX, _by_unschedulable)
        self._pods.add_index(TERMINATING_INDEX, _by_terminating)
        self._nodes.add_index(PROVIDER_ID_INDEX, _by_provider_id)
        if isinstance(self._provider, NodeLookupUser):
            self._provider.set_node_lookup(self._node_of)
        claims = PvcTracker(context.informers, self._pods, context.client, lambda: None)
        self._profile = default_profile(claims=claims)
        self._status = StatusRenderer()
        self._node_cleaner = OrphanedNodeCleaner(self._provider, self.writer(NODES), self.events)
        self._last_states: dict[str, GroupState] = {}
        """The last known group states, which are reported while the provider is unreachable."""
        self._scale_up = ScaleUpOrchestrator(self, self._provider, self.registry)
        self._scale_down = ScaleDownActuator(self, self._provider)
        self._problems: dict[str, str] = {}
        """The last problem reported for each group ("" for the whole cluster), so that it is reported only once."""
        self._pod_infos: dict[str, PodInfo] = {}
        """The last version of each pod that a scan has parsed, by UID."""
        self._pods.add_handler(deleted=self._forget_pod)
        self.next_deadline_s = 0.0
        """Until this time, another scan would do nothing unless an object or a node group changes."""
        self._log_object = config_map_reference(self.config.status_config_map_name)

    def open_provider(self) -> NodeProvider:
        """Return the provider of node groups. The simulator overrides this."""
        return self.provider or open_provider(self.config, self.host)

    async def reconcile(self, key: str) -> float | None:
        """Do nothing, because the node autoscaler works in periodic scans and not on individual objects."""
        return None

    def loops(self) -> tuple[Loop, ...]:
        """Return the controller's only background task, which scans the cluster periodically."""
        return (self._scan_forever,)

    def _node_of(self, instance: str) -> JsonObject | None:
        return next(iter(self._nodes.by_index(PROVIDER_ID_INDEX, instance)), None) or self._nodes.get(instance)

    async def _scan_forever(self) -> None:
        try:
            await self._scale_down.remove_stale_taints()
            while True:
                try:
                    await self.scan()
                except (ApiError, ProviderError) as error:
                    log.warning("node autoscaler scan failed", error=error.message)
                await asyncio.sleep(self.config.scan_interval)
        finally:
            await self._scale_down.close()
            await self._provider.close()

    async def scan(self) -> None:
        """Run one scan. Raises ApiError or ProviderError if a request fails.

        Each step runs only if the previous one had nothing to do: an unhealthy cluster stops everything, failed
        instances are deleted before new ones are requested, and a scan that scales up does not scale down.
        """
        now_s = self.next_deadline_s = self.host.clock.now()
        report = ScanReport(nodes=list(self._nodes.list()))
        try:
            snapshot = await read_provider_snapshot(self._provider)
        except ProviderError as error:
            self._suspend_scaling(report, f"the node provider is unavailable: {error.message}")
            report.group_states = self._last_states
            await self._write_status(report, now_s)
            return
        await self._node_cleaner.delete_orphaned_nodes(snapshot, list(self._nodes.list()), now_s)
        self._scale_down.process_finished_removals(snapshot, now_s)
        gpu_label = snapshot.gpu_label
        report.nodes = [mark_unready_if_starting(node, self.config, gpu_label) for node in self._nodes.list()]
        states, late = self.registry.update_groups(
            snapshot, report.nodes, self._scale_down.instances_being_removed(), now_s
        )
        report.group_states = self._last_states = states
        for item in late:
            limit = f"{states[item.group].settings.max_node_provision_time:.0f}s"
            text = f"Nodes added to group {item.group} failed to register within {limit}"
            self.events.event(self._log_object, "Warning", "ScaleUpTimedOut", text)
        self._report_group_problems(states)
        if not is_cluster_healthy(report.nodes, self.config, now_s):
            self._suspend_scaling(
                report,
                "too many nodes are not ready: autoscaling is suspended until they become ready or are removed",
            )
        elif not self.config.scale_up_from_zero and not any(map(is_node_ready, report.nodes)):
            self._suspend_scaling(report, "the cluster has no ready node, and --scale-up-from-zero is off")
        elif await self._repair(states, snapshot, now_s):
            self._scale_down.reset_unneeded_timers()
        else:
            self._problems.pop("", None)
            await self._scale(report, gpu_label, now_s)
        backoffs = {name: self.registry.backoff.get_active(name, now_s) for name in states}
        report.backoffs = {name: pause for name, pause in backoffs.items() if pause is not None}
        await self._write_status(report, now_s)

    async def _scale(self, report: ScanReport, gpu_label: str, now_s: float) -> None:
        nodes = [node for node in report.nodes if not self._scale_down.is_being_removed(meta.name(node))]
        going = [node for node in report.nodes if self._scale_down.is_being_removed(meta.name(node))]
        pods = self._pending_pods(now_s)
        cluster = ClusterSnapshot(
            now_s,
            nodes,
            going,
            report.group_states,
            gpu_label,
            pods,
            lambda: self._simulation(nodes),
            self._parse_pod,
        )
        grown = await self._scale_up.run_scale_up(cluster)
        self._scale_down.pause_scale_down(grown, now_s + self.config.scale_down_delay_after_add)
        if grown or any(state.upcoming_count for state in report.group_states.values()):
            report.scale_up_status = "InProgress"
        deadlines_s = self._deadlines_s(cluster)
        if not grown and self.config.scale_down_enabled:
            verdict = await self._scale_down.run_scale_down(cluster)
            report.unremovable_reasons = verdict.unremovable
            for item in verdict.unneeded.values():
                report.scale_down_candidates.setdefault(item.group, []).append(item.name)
            deadlines_s += verdict.deadlines_s
        if not grown:
            self.next_deadline_s = min(deadlines_s, default=math.inf)

    def _deadlines_s(self, cluster: ClusterSnapshot) -> list[float]:
        """Return the times at which a timeout, a backoff or the age of a pod may change what a scan does."""
        now_s, config = cluster.now_s, self.config
        if self.registry.requests or any(
            state.group.target_size != len(state.ready) + len(state.unready)
            or self.registry.backoff.get_active(name, now_s)
            for name, state in cluster.group_states.items()
        ):
            return [now_s]
        times_s = [
            *map(drain.stuck_terminating_s, self._pods.by_index(TERMINATING_INDEX, "")),
            *(creation_time_s(node, now_s) + config.max_node_startup_time for node in cluster.nodes),
            *(
                creation_time_s(pod, now_s) + config.blocking_system_pod_distruption_timeout
                for pod in self._pods.list("kube-system")
            ),
            *(
                creation_time_s(pod, now_s)
                + max(config.new_pod_scale_up_delay, scale_up.scale_up_delay_s(pod) or 0.0)
                for pod in self._pods.by_index(UNSCHEDULABLE_INDEX, "")
            ),
        ]
        return [at_s for at_s in times_s if at_s > now_s]

    # ---- what is wrong

    def _suspend_scaling(self, report: ScanReport, problem: str) -> None:
        report.healthy, report.problem = False, problem
        self._scale_down.reset_unneeded_timers()
        self._report_problem("", problem)

    def _report_problem(self, group: str, problem: str) -> None:
        if self._problems.get(group) != problem:
            log.warning("node autoscaling is suspended", group=group, problem=problem)
            self.events.event(self._log_object, "Warning", "NodeGroupsHeld", problem)
            self._problems[group] = problem

    def _report_group_problems(self, states: dict[str, GroupState]) -> None:
        for name, state in states.items():
            if state.problem:
                self._report_problem(name, f"cannot scale node group {name}: {state.problem}")
            else:
                self._problems.pop(name, None)

    async def _repair(self, states: dict[str, GroupState], snapshot: ProviderSnapshot, now_s: float) -> bool:
        """Clean up after failed scale-ups, and return whether there was anything to clean up.

        Instances that failed or never registered a Node are deleted, and a group with failed instances goes into
        backoff. A group's target size is lowered by the number of instances that were never created.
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
                self.registry.register_failed_scale_up(name, now_s, code, first.error_message)
                self.events.event(self._log_object, "Warning", "FailedToScaleUpGroup", text)
            if state.failed or state.long_unregistered:
                await self._delete_lost_instances(state, snapshot.instances[name])
                found = True
            if state.missing_instances:
                log.info(
                    "lowering the target size because requested nodes were never created",
                    group=name,
                    count=state.missing_instances,
                )
                try:
                    await self._provider.decrease_target_size(name, state.missing_instances)
                except ProviderError as error:
                    log.warning("cannot lower the target size", group=name, error=error.message)
                found = True
        return found

    async def _delete_lost_instances(self, state: GroupState, instances: Sequence[Instance]) -> None:
        name = state.group.name
        if state.group.options.zero_or_max_node_scaling:
            await self._delete_instances(
                name, [item.name for item in instances if item.state is not InstanceState.DELETING]
            )
            return
        if state.failed:
            await self._delete_instances(name, [item.name for item in state.failed])
        for instance in state.long_unregistered:
            if await self._delete_instances(name, [instance.name]):
                text = f"Removed unregistered node {instance.name}"
                self.events.event(self._log_object, "Normal", "DeleteUnregistered", text)

    async def _delete_instances(self, group: str, names: Sequence[str]) -> bool:
        try:
            await self._provider.delete_nodes(group, names)
        except ProviderError as error:
            text = f"Failed to remove node {', '.join(names)}: {error.message}"
            self.events.event(self._log_object, "Warning", "DeleteUnregisteredFailed", text)
            return False
        return True

    # ---- the cluster

    def _pending_pods(self, now_s: float) -> list[PodInfo]:
        waiting = self._pods.by_index(UNSCHEDULABLE_INDEX, "")
        born = {meta.uid(pod): creation_time_s(pod, now_s) for pod in waiting}
        for pod in waiting:
            if scale_up.scale_up_delay_s(pod) is None:
                text = (
                    f"the annotation {scale_up.SCALE_UP_DELAY_ANNOTATION} is ignored: expected a duration such "
                    "as 600s"
                )
                self.events.event(pod, "Warning", "InvalidScaleUpDelay", text)
        return scale_up.select_scale_up_pods(waiting, now_s, born, self.config)

    def _parse_pod(self, pod: JsonObject) -> PodInfo:
        info = self._pod_infos.get(meta.uid(pod))
        if info is None or info.pod is not pod:
            info = PodInfo.from_pod(pod)
            if self._pods.get(info.key) is pod:
                self._pod_infos[info.uid] = info
        return info

    def _forget_pod(self, pod: JsonObject) -> None:
        self._pod_infos.pop(meta.uid(pod), None)

    def _simulation(self, nodes: Sequence[JsonObject]) -> ClusterSimulation:
        placed = [
            (self._parse_pod(pod), str(meta.spec(pod)["nodeName"]))
            for pod in self._pods.list()
            if meta.spec(pod).get("nodeName") and not drain.is_finished(pod)
        ]
        spaces = {meta.name(space): meta.labels(space) for space in self.informer(NAMESPACES).list()}
        return ClusterSimulation(filter(is_node_ready, nodes), placed, spaces, self._profile)

    # ---- telling

    async def _write_status(self, report: ScanReport, now_s: float) -> None:
        if not self.config.write_status_configmap:
            return
        config_map = self._status.build_config_map(self.config.status_config_map_name, report, now_s)
        maps = self.writer(CONFIG_MAPS)
        changes = {"metadata": {"annotations": config_map["metadata"]["annotations"]}, "data": config_map["data"]}
        try:
            await maps.patch(meta.name(config_map), changes, namespace=NAMESPACE)
        except ApiError as error:
            if error.code != 404:
                raise
            await maps.create(config_map)
