"""The device manager: gives containers the devices of plug-ins, and remembers who has which (KEP-3573).

A pod gets its devices when it is admitted and keeps them for life, whatever restarts. Only after a restart of the
node is their plug-in asked again, as what it had set up is gone.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from argosy.host import Clock
from argosy.node_agent.devices import grant, inventory
from argosy.node_agent.devices.grant import Grant, Grants
from argosy.node_agent.devices.inventory import Ids
from argosy.node_agent.devices.plugins import DevicePlugins
from argosy.node_agent.topology import requests
from argosy.node_agent.topology.hints import Hint, Nodes, Unexpected
from argosy.objects import meta, quantity
from argosy.objects.types import JsonObject
from argosy.scheduling.devices.claims import extended_mappings
from argosy.wire.histogram import Histogram
from argosy.wire.rpc import Network

if TYPE_CHECKING:
    from argosy.node_agent.devices.plugin_client import PluginClient


class DeviceManager:
    def __init__(self, folder: str, network: Network, clock: Clock, changed: Callable[[str], None]) -> None:
        """`changed` is told the resource whose plug-in or devices have."""
        self.plugins = DevicePlugins(folder, network, clock, changed)
        self._clock = clock
        self.held: Grants = {}
        self.allocations = Histogram(labels=("resource_name",))
        """Seconds that plug-ins took for Allocate."""

    # What the node offers

    def offer(self, told: Mapping[str, str]) -> dict[str, tuple[int, int]]:
        """Capacity and allocatable. A resource whose plug-in stays away has none, and is forgotten once the Node's
        capacity, `told`, says so."""
        found = {}
        for resource, source in list(self.plugins.sources.items()):
            if not self.plugins.has_expired(resource):
                found[resource] = (len(source.devices), len(source.usable))
            elif told.get(resource, "0") != "0":
                found[resource] = (0, 0)
            else:
                del self.plugins.sources[resource]
        return found

    def _in_use(self, resource: str) -> Ids:
        own = (resources.get(resource) for pod in self.held.values() for resources in pod.values())
        return frozenset(name for each in own if each is not None for name in each.devices)

    # Admission

    def _asked(self, pod: JsonObject, container: JsonObject | None) -> dict[str, int]:
        """How many of each plug-in's resource, but for those that a ResourceClaim stands for."""
        claimed = {(item.get("containerName"), item.get("resourceName")) for item in extended_mappings(pod)}

        def of(item: JsonObject) -> dict[str, int]:
            limits = (item.get("resources") or {}).get("limits") or {}
            names = [name for name in limits if name in self.plugins.sources and (item["name"], name) not in claimed]
            return {name: count for name in names if (count := quantity.value(limits[name])) > 0}

        return requests.asked(pod, container, of) if self.plugins.sources else {}

    def wants(self, pod: JsonObject, container: JsonObject | None = None) -> bool:
        return bool(self._asked(pod, container))

    def _supply(self, pod: JsonObject, resource: str) -> tuple[Ids, Ids]:
        """Healthy devices that nobody has, and those that the pod's init containers leave."""
        usable = frozenset(self.plugins.sources[resource].usable)
        own = self.held.get(meta.uid(pod), {})
        held = {name: resources[resource].devices for name, resources in own.items() if resource in resources}
        return usable - self._in_use(resource), usable & requests.reusable(pod, held)

    def hints(self, pod: JsonObject, container: JsonObject | None, machine: Nodes) -> list[list[Hint]]:
        found = (
            inventory.hints(self.plugins.sources[resource].devices, *self._supply(pod, resource), count, machine)
            for resource, count in self._asked(pod, container).items()
        )
        return [hints for hints in found if hints is not None]

    def lacking(self, pod: JsonObject, container: JsonObject) -> dict[str, int]:
        has = self.of_container(meta.uid(pod), container["name"])
        return {resource: count for resource, count in self._asked(pod, container).items() if resource not in has}

    async def assign(self, pod: JsonObject, container: JsonObject, hint: Hint) -> None:
        """One call at a time. Raises Unexpected."""
        for resource, count in self.lacking(pod, container).items():
            client, devices = self._client(resource), self.plugins.sources[resource].usable
            ids = await client.settle(inventory.choice(resource, devices, *self._supply(pod, resource), count, hint))
            given = Grant({name: devices[name].nodes for name in ids}, await self._allocate(resource, client, ids))
            self.held.setdefault(meta.uid(pod), {}).setdefault(container["name"], {})[resource] = given

    def _client(self, resource: str) -> PluginClient:
        """Raises Unexpected."""
        source = self.plugins.sources.get(resource)
        if source is None or source.client is None or not source.usable:
            raise Unexpected(f"no healthy devices present; cannot allocate unhealthy devices {resource}")
        return source.client

    async def _allocate(self, resource: str, client: PluginClient, ids: list[str]) -> bytes:
        with self.allocations.timed(self._clock, resource):
            return await client.allocate(ids)

    # A container's start

    def of_container(self, pod_uid: str, container_name: str) -> dict[str, Grant]:
        return self.held.get(pod_uid, {}).get(container_name, {})

    def answers(self, pod_uid: str, container_name: str) -> list[bytes]:
        return [each.answer for each in self.of_container(pod_uid, container_name).values() if each.answer]

    def node_restarted(self) -> None:
        for resources in (resources for pod in self.held.values() for resources in pod.values()):
            resources.update({resource: replace(each, answer=None) for resource, each in resources.items()})

    def is_stale(self, pod_uid: str, container_name: str) -> bool:
        """Whether the node has restarted since it got its devices."""
        return any(each.answer is None for each in self.of_container(pod_uid, container_name).values())

    async def renew(self, pod_uid: str, container_name: str) -> None:
        """Have the same devices allocated anew where they are stale. Raises Unexpected."""
        resources = self.of_container(pod_uid, container_name)
        for resource, each in list(resources.items()):
            if each.answer is None:
                client = self._client(resource)
                if not each.devices.keys() <= self.plugins.sources[resource].usable.keys():
                    lost = "previously allocated devices are no longer healthy"
                    raise Unexpected(f"{lost}; cannot allocate unhealthy devices {resource}")
                resources[resource] = replace(each, answer=await self._allocate(resource, client, list(each.devices)))

    async def pre_start(self, pod_uid: str, container_name: str) -> None:
        """As upstream, a container starts again without that while the plug-in is away. Raises Unexpected."""
        for resource, each in self.of_container(pod_uid, container_name).items():
            source = self.plugins.sources.get(resource)
            if source is not None and source.client is not None:
                await source.client.pre_start(each.devices)

    # Telling

    def holders(self, resource: str) -> list[str]:
        """Uids of pods."""
        return [uid for uid, pod in self.held.items() if any(resource in resources for resources in pod.values())]

    def health(self, pod_uid: str) -> dict[str, list[JsonObject]]:
        """`allocatedResourcesStatus` by container name."""

        def entry(resource: str, each: Grant) -> JsonObject:
            listed = [{"resourceID": name, "health": self._health(resource, name)} for name in sorted(each.devices)]
            return {"name": resource, "resources": listed}

        pod = self.held.get(pod_uid, {})
        return {name: [entry(*item) for item in sorted(resources.items())] for name, resources in pod.items()}

    def _health(self, resource: str, name: str) -> str:
        source = self.plugins.sources.get(resource)
        if source is None or source.client is None or name not in source.devices:
            return "Unknown"
        return "Healthy" if source.devices[name].healthy else "Unhealthy"

    def state(self) -> JsonObject:
        return grant.written(self.held, {resource: each.usable for resource, each in self.plugins.sources.items()})

    def restore(self, state: JsonObject) -> None:
        """Raises what a damaged state does."""
        self.held, resources = grant.read(state)
        for resource in resources:
            self.plugins.expect(resource)
