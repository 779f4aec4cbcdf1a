"""Tests for the kubelet with DRA drivers, in virtual time."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from argosy._base.host import SeededRng
from argosy._base.pb import dra_health_pb2 as health_pb
from argosy._base.pb import dra_pb2 as pb
from argosy._kube.objects import meta
from argosy._wire.memory import MemoryNetwork
from argosy._wire.rpc import Call, Methods
from argosy.node_agent.agent import NodeAgent
from argosy.node_agent.hollow.hollow_agent import build_hollow_kubelet
from argosy.node_agent.plugins.plugin import PluginError, PluginInfo
from argosy.node_agent.plugins.registry import PluginRegistry
from argosy.node_agent.pod.images.pull_records import FileCheckpointStore
from argosy.node_agent.runtime.fake import FAKE_ANNOTATION_PREFIX
from tests.support.scene import scene
from tests.unit.argosy._kube.scheduling.devices.builders import DRIVER, claim, resource_slice
from tests.unit.node_agent.node_world import NODE, World, make_pod, run_on_node


class Driver:
    """A fake DRA driver that gives every claim the devices `r0` and `r1`, for the requests of those names."""

    def __init__(self, name: str, endpoint: str, version: str, health: str = "v1alpha1") -> None:
        self.plugin = PluginInfo("DRAPlugin", name, endpoint, (f"{version}.DRAPlugin", f"{health}.DRAResourceHealth"))
        self.calls: list[str] = []
        self.error, self.takes_s = "", 0.0
        self.reports: asyncio.Queue[health_pb.DeviceHealth] = asyncio.Queue()
        service = f"/k8s.io.kubelet.pkg.apis.dra.{version}.DRAPlugin/"
        self.methods = Methods(
            {service + "NodePrepareResources": self._prepare, service + "NodeUnprepareResources": self._unprepare},
            {f"/{health}.DRAResourceHealth/NodeWatchResources": self._watch} if version == "v1" else {},
        )

    async def _prepare(self, body: bytes, _call: Call) -> bytes:
        answer = pb.NodePrepareResourcesResponse()
        for each in pb.NodePrepareResourcesRequest.FromString(body).claims:
            self.calls.append(f"+{each.name}")
            answer.claims[each.uid].error = self.error
            for name in ("r0", "r1"):
                ids = [f"{self.plugin.name}/x={each.name}-{name}"]
                answer.claims[each.uid].devices.add(
                    request_names=[f"{name}/s0"], pool_name="p", device_name=name, cdi_device_ids=ids, share_id="7"
                )
        return answer.SerializeToString()

    async def _unprepare(self, body: bytes, _call: Call) -> bytes:
        answer = pb.NodeUnprepareResourcesResponse()
        await asyncio.sleep(self.takes_s)
        for each in pb.NodeUnprepareResourcesRequest.FromString(body).claims:
            self.calls.append(f"-{each.name}")
            answer.claims[each.uid].MergeFrom(pb.NodeUnprepareResourceResponse(error=self.error))
        return answer.SerializeToString()

    async def _watch(self, _requests: AsyncIterator[bytes], _call: Call) -> AsyncIterator[bytes]:
        while True:
            yield health_pb.NodeWatchResourcesResponse(devices=[await self.reports.get()]).SerializeToString()


class ManualPluginRegistry(PluginRegistry):
    async def run(self) -> None:
        """Do nothing, because tests register drivers themselves."""


class Node:
    def __init__(self, world: World, folder: Path) -> None:
        self.world, self._folder = world, folder
        self.network = MemoryNetwork(SeededRng(1))
        self.cdi: dict[str, list[str]] = {}
        """The CDI devices last passed to the runtime, by container name."""
        create = world.runtime.create_container

        async def noting(sandbox_id: str, config: Any, sandbox: Any) -> str:
            self.cdi[config.name] = list(config.cdi_devices)
            return await create(sandbox_id, config, sandbox)

        world.runtime.create_container = noting
        self.start()

    def start(self) -> None:
        world = self.world
        hollow = build_hollow_kubelet(NODE, "10.77.3.1", world.host, world.client, world.runtime)
        plugins = ManualPluginRegistry("", self.network.host("node"))
        machine = replace(hollow.machine, plugins=plugins, claim_store=FileCheckpointStore(str(self._folder)))
        world.agent = NodeAgent(hollow.config, world.host, world.client, machine)
        world._task = asyncio.get_running_loop().create_task(world.agent.run())
        self.claims = world.agent.context.claims

    async def driver(self, name: str = DRIVER, endpoint: str = "/old", version: str = "v1", **options: str) -> Driver:
        driver = Driver(name, endpoint, version, **options)
        driver.server = await self.network.host("node").serve(f"unix:{endpoint}", driver.methods)
        await self.claims.drivers.register(driver.plugin)
        return driver

    async def pod(self, name: str, *names: str, drivers: tuple[str, ...] = (DRIVER,), **spec: Any) -> None:
        """Create a pod and claims reserved for it. Its container uses them all, unless `containers` is given."""
        client = self.world.client
        main = {
            "name": "main",
            "image": "busybox:1",
            "resources": {"claims": [{"name": f"my-{each}"} for each in names]},
        }
        entries = [{"name": f"my-{each}", "resourceClaimName": each} for each in names]
        pod = await client.pods.create(make_pod(name, **{"containers": [main], "resourceClaims": entries, **spec}))
        for each in names:
            found = self.world.api.one("resourceclaims", f"default/{each}") or await client.resourceclaims.create(
                claim(each)
            )
            results = [{"driver": driver} for driver in drivers]
            consumers = [*meta.status(found).get("reservedFor", ()), {"uid": meta.uid(pod)}]
            status = {"allocation": {"devices": {"results": results}}, "reservedFor": consumers}
            self.world.api.change("resourceclaims", f"default/{each}", {"status": status})

    async def delete_pod(self, name: str) -> None:
        await self.world.delete(name)
        await self.world.wait_until(lambda: self.world.pod(f"default/{name}") is None)

    def prepare_errors(self) -> str:
        return " ".join(self.world.events("FailedPrepareDynamicResources"))


@scene(run_on_node)
async def test_a_hollow_node_runs_pods_with_claims(world: World) -> None:
    await world.client.pods.create(make_pod(resourceClaims=[{"name": "gpu", "resourceClaimName": "gpu"}]))
    await world.wait_for_ready("default/web")


@scene(run_on_node, start=False)
async def test_a_claim_is_prepared_for_its_first_pod_and_unprepared_after_its_last(
    world: World, *, tmp_path: Path
) -> None:
    node = Node(world, tmp_path)
    uses = {"all": [{"name": "my-a"}], "one": [{"name": "my-a", "request": "r1"}], "none": []}
    containers = [{"name": name, "image": "busybox:1", "resources": {"claims": own}} for name, own in uses.items()]
    await node.pod("first", "a", "unused", containers=containers)
    await world.wait_until(
        lambda: f"prepare dynamic resources: DRA driver {DRIVER} is not registered" in node.prepare_errors()
    )
    driver = await node.driver(version="v1beta1")
    await world.wait_for_ready("default/first")
    assert node.cdi == {"all": [f"{DRIVER}/x=a-r0", f"{DRIVER}/x=a-r1"], "one": [f"{DRIVER}/x=a-r1"], "none": []}
    await node.pod("second", "a", "b")
    await world.wait_for_ready("default/second")
    await node.delete_pod("first")
    await node.delete_pod("second")
    assert driver.calls == ["+a", "+unused", "+b", "-unused", "-a", "-b"]
    assert not list((tmp_path / "claims").iterdir())


@scene(run_on_node, start=False)
async def test_retry_after_one_driver_failed_adds_each_device_once(world: World, *, tmp_path: Path) -> None:
    node = Node(world, tmp_path)
    await node.driver()
    other = await node.driver("nic.example.com", "/nic")
    other.error = "no link"
    await node.pod("p", "a", drivers=(DRIVER, "nic.example.com"))
    await world.wait_until(
        lambda: "NodePrepareResources failed for ResourceClaim a: no link" in node.prepare_errors()
    )
    other.error = ""
    await world.wait_for_ready("default/p")
    assert len(node.cdi["main"]) == 4


@scene(run_on_node, start=False)
async def test_a_claim_that_is_not_reserved_for_the_pod_is_not_prepared(world: World, *, tmp_path: Path) -> None:
    node = Node(world, tmp_path)
    driver = await node.driver()
    await world.client.resourceclaims.create(claim("a"))
    await world.client.pods.create(make_pod(resourceClaims=[{"name": "gpu", "resourceClaimName": "a"}]))
    await world.wait_until(lambda: "is not allowed to use ResourceClaim a" in node.prepare_errors())
    assert not driver.calls and not node.cdi


@scene(run_on_node, start=False)
async def test_pod_does_not_terminate_until_its_claims_are_unprepared(world: World, *, tmp_path: Path) -> None:
    node = Node(world, tmp_path)
    driver = await node.driver()
    await node.pod("job", "a", restartPolicy="Never", annotations={FAKE_ANNOTATION_PREFIX + "exit-after-s": "5"})
    await node.pod("web", "b")
    await world.wait_for_ready("default/web")
    driver.error = "busy"
    await world.delete("web")
    await asyncio.sleep(60)
    assert [world.status(f"default/{name}")["phase"] for name in ("job", "web")] == ["Running", "Running"]
    assert "NodeUnprepareResources failed for ResourceClaim b: busy" in " ".join(world.events("FailedSync"))
    driver.error = ""
    await world.wait_until(
        lambda: world.status("default/job")["phase"] == "Succeeded" and not world.pod("default/web")
    )
    assert not node.claims.pod_uids()


@scene(run_on_node, start=False)
async def test_a_pod_does_not_join_a_claim_that_is_being_unprepared(world: World, *, tmp_path: Path) -> None:
    node = Node(world, tmp_path)
    driver = await node.driver()
    await node.pod("first", "a")
    await world.wait_for_ready("default/first")
    driver.takes_s = 20
    await world.delete("first")
    await asyncio.sleep(10)
    await node.pod("second", "a")
    await world.wait_for_ready("default/second")
    assert driver.calls == ["+a", "-a", "+a"]


@scene(run_on_node, start=False)
async def test_recreated_claim_waits_until_the_old_one_is_unprepared(world: World, *, tmp_path: Path) -> None:
    node = Node(world, tmp_path)
    driver = await node.driver()
    await node.pod("first", "a")
    await world.wait_for_ready("default/first")
    driver.error = "busy"
    await world.delete("first", 0)
    await world.client.resourceclaims.delete("a", namespace="default")
    await node.pod("second", "a")
    await world.wait_until(lambda: "old ResourceClaim with same name a and different UID" in node.prepare_errors())
    driver.error = ""
    await world.wait_for_ready("default/second")
    assert driver.calls[-2:] == ["-a", "+a"]


@scene(run_on_node, start=False)
async def test_prepared_claims_survive_a_kubelet_restart(world: World, *, tmp_path: Path) -> None:
    node = Node(world, tmp_path)
    driver = await node.driver()
    for name in ("stays", "goes"):
        await node.pod(name, name)
        await world.wait_for_ready(f"default/{name}")
    await world.stop()
    await world.delete("goes", 0)
    for sandbox in await world.runtime.list_sandboxes():
        await world.runtime.stop_sandbox(sandbox.id)
        await world.runtime.remove_sandbox(sandbox.id)
    (tmp_path / "claims" / "broken").write_text("{")
    node.start()
    pod = world.pod("default/stays")
    [known] = node.claims.claims_for_container(pod, meta.spec(pod)["containers"][0])
    assert [(device.device, device.share_id) for device in known.devices] == [("r0", "7"), ("r1", "7")]
    await node.claims.drivers.register(driver.plugin)
    await world.wait_until(lambda: sorted(driver.calls[2:]) == ["+stays", "-goes"], 180)


@pytest.mark.parametrize(("version", "service"), [("1.36", "v1alpha1"), ("1.37", "v1alpha1"), ("1.37", "v1")])
@scene(run_on_node, start=False)
async def test_device_health_becomes_unknown_when_stale(
    world: World, *, tmp_path: Path, emulate: Any, version: str, service: str
) -> None:
    emulate(version)
    node = Node(world, tmp_path)
    driver = await node.driver(health=service)
    await node.pod("p", "a")
    await world.wait_for_ready("default/p")

    def told(health: str, **more: str) -> bool:
        first, second = ({"resourceID": f"{DRIVER}/x=a-{name}", "health": "Unknown"} for name in ("r0", "r1"))
        expected = [{"name": "claim:my-a", "resources": [{**first, "health": health, **more}, second]}]
        return world.container("default/p")["allocatedResourcesStatus"] == expected

    assert told("Unknown")
    device = {"pool_name": "p", "device_name": "r0"}
    driver.reports.put_nowait(health_pb.DeviceHealth(device=device, health="UNHEALTHY", message="é" * 600))
    await world.wait_until(lambda: told("Unhealthy", message="é" * 510 + "..."), 2)
    await world.wait_until(lambda: told("Unknown"), 32)


@scene(run_on_node, start=False)
async def test_resource_slices_are_deleted_when_their_driver_is_gone(world: World, *, tmp_path: Path) -> None:
    node = Node(world, tmp_path)
    for name, options in (("own", {}), ("other", {"driver": "nic.example.com"}), ("far", {"node": "far"})):
        await world.client.resourceslices.create(resource_slice(name, "d", **{"node": NODE, **options}))
    old, new = await node.driver(), await node.driver(endpoint="/new", version="v1beta1")
    await node.pod("first", "a")
    await world.wait_for_ready("default/first")
    await new.server.stop(0)
    await asyncio.sleep(60)
    await node.pod("second", "b")
    await world.wait_for_ready("default/second")
    assert (new.calls, old.calls, len(world.api.all("resourceslices"))) == (["+a"], ["+b"], 3)
    await node.claims.drivers.deregister(old.plugin)
    await asyncio.sleep(25)
    assert len(world.api.all("resourceslices")) == 3
    await world.stop()
    node.start()
    await world.wait_until(lambda: sorted(map(meta.name, world.api.all("resourceslices"))) == ["far", "other"], 35)


@scene(run_on_node, start=False)
async def test_a_driver_of_unknown_services_is_refused(world: World, *, tmp_path: Path) -> None:
    with pytest.raises(PluginError, match=r"plugin \(v1alpha4.Node\) are supported here \(v1.DRAPlugin, v1beta1"):
        Node(world, tmp_path).claims.drivers.validate(PluginInfo("DRAPlugin", DRIVER, "/s", ("v1alpha4.Node",)))
