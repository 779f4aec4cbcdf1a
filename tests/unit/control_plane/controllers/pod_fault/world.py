"""A cluster for PodFault tests: the real API server and controller, and a hollow kubelet with a fake injector."""

import asyncio
from collections.abc import Awaitable, Callable

from argosy._kube.objects import meta
from argosy._kube.objects.chaos import pod_faults
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy.control_plane.apiserver.state.request import User
from argosy.node_agent.faults.injection import Deviation, Injection, Lapse, Response
from argosy.node_agent.hollow.hollow_agent import build_hollow_kubelet
from argosy.node_agent.runtime.fake import FakeRuntime
from tests.unit.control_plane.controllers.cluster import Cluster, run

WEB = {"labelSelector": {"matchLabels": {"app": "web"}}}


class RecordingInjector:
    def __init__(self) -> None:
        self.active: list[Injection] = []
        self.lapses: list[Lapse] = []
        self.warnings: list[Deviation] = []
        self.error = ""
        self.history: list[list[Injection]] = []

    async def apply(self, injections: list[Injection] | None) -> Response:
        await asyncio.sleep(0.2)
        if injections is not None:
            self.active = injections
            self.history.append(injections)
        return Response(self.active, {each.id: self.error for each in self.active}, self.warnings, self.lapses)


class World:
    def __init__(self, cluster: Cluster, node_client: Client) -> None:
        self.cluster, self.node_client = cluster, node_client
        self.faults = cluster.client.resource(*pod_faults.RESOURCE)
        self.runtime = FakeRuntime(cluster.host)
        self.injector = RecordingInjector()

    def start_kubelet(self, *, has_injector: bool = True) -> None:
        agent = build_hollow_kubelet("a", "10.0.0.1", self.cluster.host, self.node_client, self.runtime)
        if has_injector:
            agent._faults._injector = self.injector
        self.agent, self.kubelet = agent, asyncio.ensure_future(agent.run())

    async def stop_kubelet(self) -> None:
        self.kubelet.cancel()
        await asyncio.gather(self.kubelet, return_exceptions=True)

    async def add_pod(self, name: str, app: str = "web", **spec: object) -> JsonObject:
        spec = {"nodeName": "a", "containers": [{"name": "main", "image": "app:1"}], **spec}
        metadata = {"name": name, "namespace": "default", "labels": {"app": app}}
        await self.cluster.create("pods", {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
        await self.cluster.settle(2)
        return await self.pod(name)

    async def pod(self, name: str) -> JsonObject:
        return await self.cluster.client.pods.get(name, namespace="default")

    async def container(self, name: str) -> JsonObject:
        return meta.status(await self.pod(name))["containerStatuses"][0]

    async def inject(self, effect: JsonObject, target: JsonObject = WEB, **spec: object) -> JsonObject:
        fault = {"apiVersion": "chaos.argosy.dev/v1alpha1", "kind": "PodFault", "metadata": {"name": "f"}}
        await self.faults.create({**fault, "spec": {"target": target, "effect": effect, **spec}})
        return await self.status()

    async def status(self) -> JsonObject:
        await self.cluster.settle(2)
        return meta.status(await self.faults.get("f"))

    async def heal(self) -> None:
        await self.faults.delete("f")
        await self.cluster.settle(2)
        assert (await self.faults.list()).items == []

    def addresses(self) -> list[str]:
        return sorted(address for each in self.injector.active for address in each.addresses)


def with_world(
    body: Callable[[World], Awaitable[None]], controllers: tuple[str, ...] = (), **options: object
) -> None:
    async def main(cluster: Cluster) -> None:
        manager = cluster.start_controllers(
            "pod-fault-controller", "node-ipam-controller", *controllers, cluster_cidr=("10.244.0.0/16",)
        )
        world = World(cluster, await cluster.start_api_server("api:6446", User("system:node:a", ("system:nodes",))))
        world.manager = manager
        world.start_kubelet()
        await cluster.settle(3)
        try:
            await body(world)
        finally:
            await world.stop_kubelet()

    run(main, fault_injection=True, **options)


def ip_of(pod: JsonObject) -> str:
    return meta.status(pod)["podIP"]
