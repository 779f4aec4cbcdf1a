"""The machines of a simulated cluster, which boot, lose power and are deleted, and the cloud that provides them."""

from __future__ import annotations

import asyncio
import itertools
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from argosy.client import Client
from argosy.control_plane.autoscaler.nodes import provider
from argosy.controller import NODE_INDEX, by_node
from argosy.host import Host
from argosy.informer import Informer
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.simulation.core import node_objects
from argosy.simulation.core.kubelet import SimulatedKubelet, generate_pod_ips, ignoring_deleted
from argosy.simulation.core.settings import Hooks, MachineChange
from argosy.simulation.scenario import NodeGroup
from argosy.tasks import background

HEARTBEAT_S: Final = 10.0


@dataclass
class Machine:
    """The machine behind one node."""

    name: str
    number: int
    group: NodeGroup
    zone: str
    is_registered: bool = False
    kubelet: SimulatedKubelet | None = None
    """None while the machine is booting or has no power."""
    task: asyncio.Task[None] | None = None
    """The task that boots the machine and then sends its heartbeats. None while it has no power."""


class NodePool:
    """All machines of a simulated cluster. Each group spreads its machines evenly over its available zones."""

    def __init__(self, groups: Sequence[NodeGroup], client: Client, host: Host, hooks: Hooks, pods: Informer) -> None:
        self.groups = {group.name: group for group in groups}
        self.machines: dict[str, Machine] = {}
        """The machines by node name, in order of creation. Do not modify them."""
        self._client = client
        self._host = host
        self._hooks = hooks
        self._pods = pods
        self._numbers = itertools.count(1)
        self._pod_ips = generate_pod_ips()
        self._unavailable_zones: set[str] = set()
        pods.add_index(NODE_INDEX, by_node)
        pods.add_handler(added=self._on_pod, updated=lambda _, pod: self._on_pod(pod), deleted=self._on_pod_deleted)

    def add_node(self, group: str, zone: str = "", *, boot_s: float | None = None) -> str:
        """Request a machine, even beyond the group's maximum size, and return the name of its future node.

        Raises ProviderError if no zone is given and all zones of the group are unavailable.
        """
        spec = self.groups[group]
        zone = zone or self.next_zone(spec)
        if not zone:
            raise provider.ProviderError(f"no zone of node group {group} is available", "ZONE_UNAVAILABLE")
        number = next(self._numbers)
        machine = Machine(f"{group}-{number}", number, spec, zone)
        self.machines[machine.name] = machine
        self._notify(machine, MachineChange.REQUESTED)
        self._power_on(machine, spec.boot_s if boot_s is None else boot_s)
        return machine.name

    def lose_node(self, name: str) -> None:
        """Cut a machine's power. Its Node object stays, and the control plane notices only the missing heartbeats."""
        machine = self.machines[name]
        if machine.task is not None:
            machine.task.cancel()
        if machine.kubelet is not None:
            machine.kubelet.power_off()
        machine.task = machine.kubelet = None

    def restore_node(self, name: str, *, boot_s: float = 0.0) -> None:
        """Restore a lost machine's power. After `boot_s`, it reports that it is ready and restarts its pods."""
        if self.machines[name].task is None:
            self._power_on(self.machines[name], boot_s)

    async def delete_node(self, name: str) -> None:
        """Delete a machine and its Node object without draining it. Do nothing if it no longer exists."""
        if name not in self.machines:
            return
        self.lose_node(name)
        self._notify(self.machines.pop(name), MachineChange.DELETED)
        with ignoring_deleted():
            await self._client.nodes.delete(name)

    def set_zone_available(self, zone: str, is_available: bool) -> None:
        """Allow or forbid new machines in a zone. Existing machines are not affected."""
        (self._unavailable_zones.discard if is_available else self._unavailable_zones.add)(zone)

    def next_zone(self, group: NodeGroup) -> str:
        """Return the available zone in which the group has the fewest machines, or "" if none is available."""
        counts = Counter(machine.zone for machine in self.machines.values() if machine.group is group)
        zones = [zone for zone in group.zones if zone not in self._unavailable_zones]
        return min(zones, key=counts.__getitem__, default="")

    def close(self) -> None:
        """Cut the power of all machines."""
        for name in self.machines:
            self.lose_node(name)

    def _notify(self, machine: Machine, change: MachineChange) -> None:
        self._hooks.machine_changed(machine.name, machine.group.name, machine.zone, change)

    def _kubelet_of(self, pod: JsonObject) -> SimulatedKubelet | None:
        machine = self.machines.get(meta.spec(pod).get("nodeName", ""))
        return None if machine is None else machine.kubelet

    def _on_pod(self, pod: JsonObject) -> None:
        if (kubelet := self._kubelet_of(pod)) is not None:
            kubelet.update_pod(pod)

    def _on_pod_deleted(self, pod: JsonObject) -> None:
        if (kubelet := self._kubelet_of(pod)) is not None:
            kubelet.remove_pod(pod)

    def _power_on(self, machine: Machine, boot_s: float) -> None:
        machine.task = background.spawn(self._run_machine(machine, boot_s), f"node {machine.name}")

    async def _run_machine(self, machine: Machine, boot_s: float) -> None:
        await asyncio.sleep(boot_s)
        clock = self._host.clock
        node = node_objects.build_node(machine.group, machine.name, machine.number, machine.zone, clock.now())
        await self._register(node)
        if not machine.is_registered:
            machine.is_registered = True
            self._notify(machine, MachineChange.BOOTED)
        machine.kubelet = SimulatedKubelet(node, self._client, clock, self._hooks, self._pod_ips)
        for pod in self._pods.by_index(NODE_INDEX, machine.name):
            machine.kubelet.update_pod(pod)
        await asyncio.sleep(self._host.rng.random() * HEARTBEAT_S)
        while True:
            await self._client.leases.apply(node_objects.build_lease(machine.name, clock.now()))
            await asyncio.sleep(HEARTBEAT_S)

    async def _register(self, node: JsonObject) -> None:
        try:
            await self._client.nodes.create(node)
        except ApiError as error:
            if error.code != 409:
                raise
            await self._client.nodes.patch(meta.name(node), {"status": node["status"]}, subresource="status")


class SimulatedCloud:
    """The `NodeProvider` through which the real node autoscaler resizes the groups of a `NodePool`."""

    def __init__(self, pool: NodePool) -> None:
        self._pool = pool

    async def refresh(self) -> None:
        """Do nothing, because the pool is always current."""

    async def list_groups(self) -> Sequence[provider.NodeGroup]:
        """Return the groups whose minimum size is below their maximum."""
        sizes = Counter(machine.group.name for machine in self._pool.machines.values())
        return [
            provider.NodeGroup(name, group.min_size, group.max_size, sizes[name], self._build_template(group))
            for name, group in self._pool.groups.items()
            if group.min_size < group.max_size
        ]

    async def list_instances(self, group: str) -> Sequence[provider.Instance]:
        """Return the machines of a group."""
        states = provider.InstanceState
        return [
            provider.Instance(
                name, states.RUNNING if machine.is_registered else states.CREATING, node_objects.provider_id(name)
            )
            for name, machine in self._pool.machines.items()
            if machine.group.name == group
        ]

    async def increase_size(self, group: str, count: int) -> None:
        """Request `count` machines. Raises ProviderError if no zone of the group is available."""
        for _ in range(count):
            self._pool.add_node(group)

    async def delete_nodes(self, group: str, names: Sequence[str]) -> None:
        """Delete machines and their Node objects."""
        for name in names:
            await self._pool.delete_node(name)

    async def decrease_target_size(self, group: str, count: int) -> None:
        """Do nothing, because every requested machine exists at once."""

    async def close(self) -> None:
        """Do nothing, because the pool outlives the autoscaler."""

    def _build_template(self, group: NodeGroup) -> JsonObject:
        zone = self._pool.next_zone(group) or group.zones[0]
        return node_objects.build_node(group, f"{group.name}-template", 0, zone, 0.0)
