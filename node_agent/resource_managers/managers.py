"""A real node's `Assignments`: the device, CPU and memory managers, with their checkpoints and sockets.

A pod's assignment is on disk before its first container starts, and stays exclusive until the pod has ended.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any, Final

from argosy import logs
from argosy.host import Clock
from argosy.node_agent.devices.manager import DeviceManager
from argosy.node_agent.pod.assignments import AgentHooks, AssignmentError, Assignments
from argosy.node_agent.pod_spec.resources import PodLimits, amount
from argosy.node_agent.resource_managers.admission import Admission
from argosy.node_agent.resource_managers.policies import Policies
from argosy.node_agent.resource_managers.shared_pool import SharedPool
from argosy.node_agent.resource_managers.state_file import StateFile
from argosy.node_agent.runtime.interface import ContainerConfig, Resources, Runtime
from argosy.node_agent.topology import requests
from argosy.node_agent.topology.hints import Refusal, Unexpected
from argosy.node_agent.topology.layout import format_list
from argosy.objects import meta
from argosy.objects.pod_qos import GUARANTEED, qos_class
from argosy.objects.types import JsonObject
from argosy.tasks import background
from argosy.wire.rpc import Network

log = logs.get("node_agent.resource_managers")

COMEBACK_S: Final = 30.0
"""How long a pod waits for its devices after a reboot, since their plugin is itself a pod that is restarting."""


class ResourceManagers(Assignments):
    _node: AgentHooks

    def __init__(self, root_dir: str, policies: Policies, runtime: Runtime, network: Network, clock: Clock) -> None:
        self.policies = policies
        self._clock = clock
        self.devices = DeviceManager(f"{root_dir}/device-plugins", network, clock, self._devices_changed)
        self.admission = Admission(policies, self.devices, clock)
        self._pool = SharedPool(runtime, self._cpus_of) if policies.cpus is not None else None
        self._files = [
            StateFile(f"{root_dir}/device-plugins/kubelet_internal_checkpoint", self.devices, always=False)
        ]
        for name, policy in (("cpu", policies.cpus), ("memory", policies.memory)):
            if policy is not None:
                self._files.append(StateFile(f"{root_dir}/{name}_manager_state", policy))
        self._turn = asyncio.Lock()
        """Serializes assignments, because plugins are called between choosing devices and recording them."""
        self._waiting_since: dict[str, float] = {}
        """When each pod began waiting for its devices after a reboot, by UID."""

    def attach(self, node: AgentHooks) -> None:
        self._node = node

    async def run(self) -> None:
        self._changed()
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(
                background.restarting(self.devices.plugins.run, "device plugin server"), name="device plug-ins"
            )
            if self._pool is not None:
                tasks.create_task(self._pool.run(), name="shared CPUs")

    def node_restarted(self) -> None:
        self.devices.node_restarted()
        self._save()

    # The node

    def offer(self, told: Mapping[str, str]) -> dict[str, tuple[int, int]]:
        known = len(self.devices.plugins.sources)
        found = self.devices.offer(told)
        if len(self.devices.plugins.sources) != known:
            self._changed()
        return found

    def decided(self) -> dict[str, str]:
        # Report more than all pods can request, since a pod may hold withdrawn devices or those of a ResourceClaim.
        return dict.fromkeys(self.devices.plugins.sources, "1E")

    def _devices_changed(self, resource: str) -> None:
        self._changed()
        self._node.offer_changed()
        for uid in self.devices.holders(resource):
            self._node.wake(uid)

    # Pod admission and removal

    async def assign(self, pod: JsonObject) -> tuple[str, str] | None:
        if not self.admission.concerns(pod):
            await self.admission.admit(pod)
            return None
        async with self._turn:
            self._keep_only(self._node.holders(), [self.devices.held, *self._pinned()])
            with contextlib.ExitStack() as undo:
                undo.callback(self.release, meta.uid(pod))
                is_new = not any(meta.uid(pod) in held for held in (self.devices.held, *self._pinned()))
                try:
                    await (self.admission.admit(pod) if is_new else self.admission.readmit(pod))
                except Refusal as refusal:
                    return refusal.reason, refusal.message
                self._save()
                undo.pop_all()
        self._changed()
        return None

    def release(self, pod_uid: str) -> None:
        for held in (self.devices.held, *self._pinned()):
            held.pop(pod_uid, None)
        self._changed()

    def collect(self) -> None:
        """Release ended pods' CPUs and memory. Devices stay until the next admission, as their health may explain a
        failure.
        """
        if any(self._pinned()) and self._keep_only(self._node.holders(), self._pinned()):
            self._changed()

    def _pinned(self) -> list[dict[str, Any]]:
        return [policy.held for policy in (self.policies.cpus, self.policies.memory) if policy is not None]

    def _keep_only(self, uids: Collection[str] | None, ledgers: list[dict[str, Any]]) -> bool:
        """Drop the entries of pods that are not in `uids`, and return whether there were any."""
        if uids is None:
            return False
        gone = [(held, uid) for held in (*ledgers, self._waiting_since) for uid in held if uid not in uids]
        for held, uid in gone:
            del held[uid]
        return bool(gone)

    def _save(self) -> None:
        """Write the checkpoints. Raises OSError on failure."""
        for file in self._files:
            file.save()

    def _changed(self) -> None:
        """Save the state and update the shared pool. A failed write only leaves extra entries for the next kubelet to
        free.
        """
        try:
            self._save()
        except OSError as error:
            log.warning("cannot write resource manager checkpoint", error=error)
        if self._pool is not None:
            self._pool.changed()

    def resize_refusal(self, pod: JsonObject, granted: JsonObject) -> str:
        if qos_class(pod) != GUARANTEED:
            return ""
        pairs = list(zip(requests.in_order(pod), requests.in_order(granted), strict=True))
        for resource, policy, name in (
            ("cpu", self.policies.cpus, 'CPU Manager policy "static"'),
            ("memory", self.policies.memory, 'Memory Manager policy "Static"'),
        ):
            asked = [[amount(container, "requests", resource) for container in pair] for pair in pairs]
            if policy is not None and any((new and new.nano) != (old and old.nano) for new, old in asked):
                return f"Resize is infeasible for Guaranteed Pods alongside {name}"
        return ""

    # Containers

    def _cpus_of(self, pod_uid: str, container_name: str) -> str:
        cpus = self.policies.cpus
        return format_list(self.exclusive_cpus(pod_uid, container_name) or cpus.shared) if cpus is not None else ""

    def exclusive_cpus(self, pod_uid: str, container_name: str) -> frozenset[int]:
        cpus = self.policies.cpus
        return cpus.held.get(pod_uid, {}).get(container_name, frozenset()) if cpus is not None else frozenset()

    def pod_limits(self, pod_uid: str, limits: PodLimits) -> PodLimits:
        cpus = self.policies.cpus
        return replace(limits, cpu_quota_us=0) if cpus is not None and pod_uid in cpus.held else limits

    def resources(self, pod_uid: str, container_name: str, resources: Resources) -> Resources:
        """Remove the CFS quota of a container with exclusive CPUs, where it would only throttle through rounding.

        The quota is omitted, because crun 1.8 on cgroup v1 rejects upstream's -1.
        """
        if self.exclusive_cpus(pod_uid, container_name):
            return replace(resources, cpu_quota_us=0, cpu_period_us=0)
        return resources

    async def prepare(self, pod: JsonObject, container: JsonObject) -> None:
        uid, name = meta.uid(pod), container["name"]
        try:
            if self.devices.is_stale(uid, name):
                await self._renew(uid, name)
            if self.admission.lacks(pod, container):
                # A manager's checkpoint was lost.
                async with self._turn:
                    await self.admission.serve(pod, container)
                self._changed()
            await self.devices.pre_start(uid, name)
        except Refusal as error:
            raise AssignmentError(error.cause if isinstance(error, Unexpected) else error.message) from None

    async def _renew(self, uid: str, name: str) -> None:
        """Reallocate devices after a reboot. Raises Unexpected on failure, and fails the pod after `COMEBACK_S`."""
        try:
            await self.devices.renew(uid, name)
        except Unexpected as error:
            now_s = self._clock.monotonic()
            if now_s - self._waiting_since.setdefault(uid, now_s) >= COMEBACK_S:
                self._node.fail(uid, error.reason, f"Pod was rejected: {error.message}")
            raise
        self._waiting_since.pop(uid, None)
        self._changed()

    def environment(self, pod_uid: str, container_name: str) -> dict[str, str]:
        answers = self.devices.answers(pod_uid, container_name)
        if not answers:
            return {}
        from argosy.node_agent.devices import plugin_client

        return plugin_client.environment(answers)

    def equip(self, pod_uid: str, config: ContainerConfig) -> ContainerConfig:
        if answers := self.devices.answers(pod_uid, config.name):
            from argosy.node_agent.devices import plugin_client

            config = plugin_client.equipped(config, answers)
        memory = self.policies.memory
        blocks = memory.held.get(pod_uid, {}).get(config.name, []) if memory is not None else []
        resources = replace(
            self.resources(pod_uid, config.name, config.resources),
            cpuset_cpus=self._cpus_of(pod_uid, config.name),
            cpuset_mems=format_list({node for block in blocks for node in block.nodes}),
        )
        return replace(config, resources=resources)

    def started(self, container_id: str, config: ContainerConfig) -> None:
        if self._pool is not None:
            self._pool.started(container_id, config.resources.cpuset_cpus)

    def health(self, pod_uid: str) -> dict[str, list[JsonObject]]:
        return self.devices.health(pod_uid)
