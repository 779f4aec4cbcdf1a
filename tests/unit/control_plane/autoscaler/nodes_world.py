"""A test cluster for the node autoscaler: an in-memory API, a hollow provider and a scheduler with the real
filters.
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

from argosy._kube.objects import meta
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling import resources
from argosy._sdk.controllers.controller import Context, run_controllers
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.node_config import NodeAutoscalerConfig
from argosy.control_plane.autoscaler.nodes.controller import NodeAutoscaler
from argosy.control_plane.autoscaler.nodes.hollow_provider import HollowProvider, provider_id
from argosy.control_plane.autoscaler.nodes.provider import GroupOptions, NodeGroup, NodeProvider
from argosy.control_plane.autoscaler.nodes.simulation import ClusterSimulation, node_from_template
from argosy.control_plane.autoscaler.nodes.up.scale_up import is_unschedulable
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from tests.unit.control_plane.controllers.world import World
from tests.unit.control_plane.controllers.world import run as run_world


def node(name: str, cpu: str = "2", memory: str = "4Gi", ready: bool = True, **more: Any) -> JsonObject:
    """Build a Node. `more` accepts labels, annotations, taints and gpus."""
    labels = {"kubernetes.io/hostname": name, **more.get("labels", {})}
    capacity = {"cpu": cpu, "memory": memory, "pods": "110"}
    if "gpus" in more:
        capacity["nvidia.com/gpu"] = more["gpus"]
    return {
        "apiVersion": "v1", "kind": "Node",
        "metadata": {"name": name, "labels": labels, "annotations": more.get("annotations", {})},
        "spec": {"taints": more["taints"]} if "taints" in more else {},
        "status": {
            "capacity": capacity, "allocatable": capacity,
            "conditions": [{"type": "Ready", "status": str(ready)}],
        },
    }  # fmt: skip


def pod(name: str, cpu: str = "1", memory: str = "128Mi", owner: str = "ReplicaSet", **more: Any) -> JsonObject:
    """Build a pending pod. `more` accepts labels, annotations, namespace, uid and gpus; the rest goes into the
    spec.
    """
    metadata: JsonObject = {
        "name": name, "namespace": more.pop("namespace", "default"), "uid": more.pop("uid", f"uid-{name}"),
        "labels": more.pop("labels", {"app": "web"}), "annotations": more.pop("annotations", {}),
    }  # fmt: skip
    if owner:
        metadata["ownerReferences"] = [
            {"apiVersion": "apps/v1", "kind": owner, "name": "web", "uid": f"u-{owner}", "controller": True}
        ]
    requests = {"requests": {"cpu": cpu, "memory": memory}}
    if "gpus" in more:
        requests["requests"]["nvidia.com/gpu"] = more.pop("gpus")
    spec = {"containers": [{"name": "app", "image": "app:1", "resources": requests}], **more}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": {"phase": "Pending"}}


def group(name: str = "small", least: int = 0, most: int = 5, target: int = 0, **template: Any) -> NodeGroup:
    return NodeGroup(name, least, most, target, node(f"template-{name}", **template))


def with_options(made: NodeGroup, **options: Any) -> NodeGroup:
    return replace(made, options=GroupOptions(**options))


def gpu_group(name: str, kind: str = "l4") -> NodeGroup:
    return replace(group(name, labels={"accelerator": kind}, gpus="2"), gpu_label="accelerator")


class PricedProvider(HollowProvider):
    """A hollow provider that charges 1 per core per hour, multiplied by the node's `rate` label."""

    async def node_price(self, node: JsonObject) -> float:
        return resources.node_allocatable(node)["cpu"] / 1000 * float(meta.labels(node).get("rate", "1"))

    async def pod_price(self, pod: JsonObject) -> float:
        return resources.pod_requests(pod)["cpu"] / 1000


class FakeMachines:
    """Fake machines that exist only as Node objects."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.real: JsonObject | None = None
        """If set, new nodes are built from this instead of the group's template."""
        self.taints: list[JsonObject] = []
        """Extra taints for new nodes."""
        self.host_names = False
        """Whether node names differ from instance names, as in a cloud, so that only the provider ID links them."""

    def _node_name(self, instance: str) -> str:
        return f"host-of-{instance}" if self.host_names else instance

    async def start(self, name: str, template: JsonObject) -> None:
        made = node_from_template(self.real or template, self._node_name(name))
        if self.host_names:
            made["spec"]["providerID"] = provider_id(name)
        made["status"] = {**made["status"], "conditions": [{"type": "Ready", "status": "True"}]}
        made["spec"].setdefault("taints", []).extend(self.taints)
        self._world.api.put("nodes", made)

    async def stop(self, name: str) -> None:
        name = self._node_name(name)
        if self._world.api.one("nodes", name) is not None:
            self._world.api.remove("nodes", name)
        for item in self._world.api.all("pods"):
            if meta.spec(item).get("nodeName") == name:
                self._world.api.remove("pods", meta.key(item))


class NodesWorld:
    """A simulated cluster with a node autoscaler. `settle` advances virtual time."""

    def __init__(self, world: World) -> None:
        self.world, self.api = world, world.api
        self.machines = FakeMachines(world)
        self.provider = HollowProvider(self.machines, [])
        self.controller: NodeAutoscaler | None = None

    def start(self, *groups: NodeGroup, start_s: float = 30.0, **config: Any) -> None:
        self.provider = HollowProvider(self.machines, groups, start_s)
        self.start_with_provider(self.provider, **config)

    def start_with_provider(self, provider: NodeProvider, **config: Any) -> None:
        kind = type("Autoscaler", (NodeAutoscaler,), {"provider": provider})
        context = Context(Config(api_servers=("api:6444",), node_provider="hollow", **config), self.world.host,
                          self.world.client)  # fmt: skip

        def started(controllers: Any) -> None:
            (self.controller,) = controllers

        self.world.start(run_controllers(context, [kind], started))
        self.world.start(self._schedule())

    async def _schedule(self) -> None:
        seen = 0
        while True:
            await asyncio.sleep(1.0)
            if self.api.revision != seen:
                seen = self.api.revision
                self.schedule_once()

    def schedule_once(self) -> None:
        nodes = [item for item in self.api.all("nodes") if item["status"]["conditions"][0]["status"] == "True"]
        pods = self.api.all("pods")
        if all(item["spec"].get("nodeName") and not meta.is_deleting(item) for item in pods):
            return
        placed = [
            (PodInfo.from_pod(item), item["spec"]["nodeName"])
            for item in pods
            if item["spec"].get("nodeName") and item["status"].get("phase") not in ("Succeeded", "Failed")
        ]
        simulation = ClusterSimulation(nodes, placed)
        for item in pods:
            if meta.is_deleting(item):
                self.api.remove("pods", meta.key(item))
                continue
            if item["spec"].get("nodeName"):
                continue
            name = simulation.schedule_pod(PodInfo.from_pod(item))
            if name:
                change = {"spec": {"nodeName": name}, "status": {"phase": "Running"}}
                self.api.change("pods", meta.key(item), change)
            elif not is_unschedulable(item):
                condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
                self.api.change("pods", meta.key(item), {"status": {"conditions": [condition]}})

    def add_pods(self, count: int, first: int = 0, **more: Any) -> None:
        now = rfc3339(self.world.host.clock.now())
        for number in range(first, first + count):
            made = pod(f"web-{number}", **more)
            made["metadata"]["creationTimestamp"] = now
            self.api.put("pods", made)

    def remove_pods(self) -> None:
        for item in self.api.all("pods"):
            self.api.remove("pods", meta.key(item))

    def nodes(self) -> list[str]:
        return sorted(meta.name(item) for item in self.api.all("nodes"))

    def pod_placements(self) -> dict[str, str]:
        return {meta.name(item): item["spec"].get("nodeName", "") for item in self.api.all("pods")}

    def taints(self, name: str) -> list[str]:
        found = self.api.one("nodes", name)
        assert found is not None
        return [taint["key"] for taint in found["spec"].get("taints", ())]

    def status(self) -> str:
        found = self.api.one("configmaps", "kube-system/cluster-autoscaler-status")
        assert found is not None
        return str(found["data"]["status"])

    async def settle(self, seconds: float) -> None:
        await self.world.settle(seconds)

    def events(self, reason: str) -> list[str]:
        return self.world.events(reason)


def run(body: Callable[[NodesWorld], Awaitable[None]]) -> None:
    async def whole(world: World) -> None:
        await body(NodesWorld(world))

    run_world(whole)


SETTINGS = NodeAutoscalerConfig()

NOW = 1_700_000_000.0


def make_pdb(allowed: int, namespace: str = "default", name: str = "web") -> JsonObject:
    return {
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"selector": {"matchLabels": {"app": "web"}}},
        "status": {"disruptionsAllowed": allowed},
    }
