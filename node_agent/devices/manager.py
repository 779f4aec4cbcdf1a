"""The device manager, which allocates plugin devices to containers and tracks them (KEP-3573).

A pod gets its devices at admission and keeps them across all restarts. Allocate is called again only after a node
reboot, which loses whatever the plugin had set up.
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
        """Create the manager. `changed` is called with a resource's name when its plugin or devices change."""
        self.plugins = DevicePlugins(folder, network, clock, changed)
        self._clock = clock
        self.held: Grants = {}
        self.allocations = Histogram(labels=("resource_name",))
        """The duration of the plugins' Allocate calls, in seconds."""

    # Node capacity

    def offer(self, told: Mapping[str, str]) -> dict[str, tuple[int, int]]:
        """Return the capacity and allocatable count of each resource.

        A resource whose plugin has expired reports zero, and is dropped once the Node's capacity (`told`) shows that.
        """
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
        """Return the requested count of each plugin resource, except those backed by a ResourceClaim."""
        claimed = {(item.get("containerName"), item.get("resourceName")) for item in extended_mappings(pod)}

        def of(item: JsonObject) -> dict[str, int]:
            limits = (item.get("resources") or {}).get("limits") or {}
            names = [name for name in limits if name in self.plugins.sources and (item["name"], name) not in claimed]
            return {name: count for name in names if (count := quantity.value(limits[name])) > 0}

        return requests.asked(pod, container, of) if self.plugins.sources else {}

    def wants(self, pod: JsonObject, container: JsonObject | None = None) -> bool:
        return bool(self._asked(pod, container))

    def _supply(self, pod: JsonObject, resource: str) -> tuple[Ids, Ids]:
        """Return the healthy devices that are free, and those reusable from the pod's init containers."""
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
        """Allocate the devices that the container still lacks.

        Calls must not overlap. Raises Unexpected on failure.
        """
        for resource, count in self.lacking(pod, container).items():
            client, devices = self._client(resource), self.plugins.sources[resource].usable
            ids = await client.settle(inventory.choice(resource, devices, *self._supply(pod, resource), count, hint))
            given = Grant({name: devices[name].nodes for name in ids}, await self._allocate(resource, client, ids))
            self.held.setdefault(meta.uid(pod), {}).setdefault(container["name"], {})[resource] = given

    def _client(self, resource: str) -> PluginClient:
        """Return the client of the resource's plugin. Raises Unexpected if it has no usable devices."""
        source = self.plugins.sources.get(resource)
        if source is None or source.client is None or not source.usable:
            raise Unexpected(f"no healthy devices present; cannot allocate unhealthy devices {resource}")
        return source.client

    async def _allocate(self, resource: str, client: PluginClient, ids: list[str]) -> bytes:
        with self.allocations.timed(self._clock, resource):
            return await client.allocate(ids)

    # Container start

    def of_container(self, pod_uid: str, container_name: str) -> dict[str, Grant]:
        return self.held.get(pod_uid, {}).get(container_name, {})

    def answers(self, pod_uid: str, container_name: str) -> list[bytes]:
        return [each.answer for each in self.of_container(pod_uid, container_name).values() if each.answer]

    def node_restarted(self) -> None:
        for resources in (resources for pod in self.held.values() for resources in pod.values()):
            resources.update({resource: replace(each, answer=None) for resource, each in resources.items()})

    def is_stale(self, pod_uid: str, container_name: str) -> bool:
        """Return whether the node has rebooted since the container's devices were allocated."""
        return any(each.answer is None for each in self.of_container(pod_uid, container_name).values())

    async def renew(self, pod_uid: str, container_name: str) -> None:
        """Call Allocate again for the container's stale devices. Raises Unexpected on failure."""
        resources = self.of_container(pod_uid, container_name)
        for resource, each in list(resources.items()):
            if each.answer is None:
                client = self._client(resource)
                if not each.devices.keys() <= self.plugins.sources[resource].usable.keys():
                    lost = "previously allocated devices are no longer healthy"
                    raise Unexpected(f"{lost}; cannot allocate unhealthy devices {resource}")
                resources[resource] = replace(each, answer=await self._allocate(resource, client, list(each.devices)))

    async def pre_start(self, pod_uid: str, container_name: str) -> None:
        """Call PreStartContainer, skipping disconnected plugins as upstream does. Raises Unexpected on failure."""
        for resource, each in self.of_container(pod_uid, container_name).items():
            source = self.plugins.sources.get(resource)
            if source is not None and source.client is not None:
                await source.client.pre_start(each.devices)

    # Reporting

    def holders(self, resource: str) -> list[str]:
        """Return the UIDs of the pods that hold devices of `resource`."""
        return [uid for uid, pod in self.held.items() if any(resource in resources for resources in pod.values())]

    def health(self, pod_uid: str) -> dict[str, list[JsonObject]]:
        """Return the pod's `allocatedResourcesStatus` entries by container name."""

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
        """Restore allocations from a checkpoint. Lookup and parse errors propagate if it is corrupt."""
        self.held, resources = grant.read(state)
        for resource in resources:
            self.plugins.expect(resource)
