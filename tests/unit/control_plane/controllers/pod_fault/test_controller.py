"""PodFaults from creation to healing, with the real API server, the controller and hollow kubelets."""

import asyncio

import pytest

from argosy._base import component_pods
from argosy._kube.objects import meta
from argosy._kube.objects.chaos import pod_faults
from argosy._kube.objects.errors import ApiError
from tests.support.scene import scene
from tests.unit.control_plane.controllers.pod_fault.world import WEB, World, ip_of, with_world


@scene(with_world)
async def test_network_fault_follows_replaced_pods_and_peers_until_it_is_deleted(world: World) -> None:
    web, db = await world.add_pod("web-0"), await world.add_pod("db-0", "db")
    service = {"selector": {"app": "db"}, "ports": [{"port": 80}]}
    await world.cluster.create(
        "services",
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "db", "namespace": "default"}, "spec": service},
    )
    status = await world.inject({"partition": {}}, network={"peers": [{"service": "db"}]})
    assert (status["phase"], world.addresses()) == ("Active", [ip_of(web)])
    assert world.injector.active[0].peers == (ip_of(db),)
    for name in ("web-0", "db-0"):
        await world.cluster.delete("pods", f"default/{name}", grace_period_s=0)
    assert (await world.status())["phase"] == "NoPods"
    web, db = await world.add_pod("web-1"), await world.add_pod("db-1", "db")
    assert ((await world.status())["phase"], world.addresses()) == ("Active", [ip_of(web)])
    assert world.injector.active[0].peers == (ip_of(db),)
    await world.heal()
    assert world.addresses() == []


@scene(with_world)
async def test_count_keeps_its_choice_when_other_pods_appear(world: World) -> None:
    first = await world.add_pod("web-0")
    await world.inject({"loss": {"percent": 5}}, {**WEB, "count": 1})
    for number in range(1, 5):
        await world.add_pod(f"web-{number}")
    assert world.addresses() == [ip_of(first)]


@scene(with_world)
async def test_fault_expires_while_the_api_server_is_down(world: World) -> None:
    await world.add_pod("web-0")
    await world.inject({"partition": {}}, duration="10s")
    assert world.addresses()
    world.cluster.network.crash("api")
    await asyncio.sleep(10)
    assert world.addresses() == []


@scene(with_world)
async def test_kill_spares_a_replacement_with_the_same_name(world: World) -> None:
    await world.add_pod("web-0")
    assert (await world.inject({"kill": {}}))["phase"] == "Finished"
    assert await world.cluster.list("pods") == []
    await world.add_pod("web-0")
    await world.status()
    assert (await world.container("web-0"))["ready"]


@scene(with_world)
async def test_container_kill_strikes_once_even_if_the_kubelet_restarts(world: World) -> None:
    await world.add_pod("web-0")
    assert (await world.inject({"containerKill": {}}))["phase"] == "Finished"
    await world.stop_kubelet()
    world.start_kubelet()
    await world.cluster.settle(30)
    container = await world.container("web-0")
    assert (container["restartCount"], container["ready"]) == (1, True)


@scene(with_world)
async def test_failure_keeps_containers_down_until_it_expires(world: World) -> None:
    await world.add_pod("web-0")
    await world.inject({"failure": {}}, duration="30s")
    await world.cluster.settle(20)
    assert (await world.container("web-0"))["state"]["waiting"]["reason"] == "PodFault"
    await world.cluster.settle(10)
    status = await world.status()
    assert (status["phase"], status.get("nodes") or {}) == ("Finished", {})
    assert (await world.container("web-0"))["ready"]


@scene(with_world)
async def test_faults_that_cannot_take_effect_say_why(world: World) -> None:
    await world.add_pod("web-0")
    await world.add_pod("agent", "agent", hostNetwork=True)
    await world.stop_kubelet()
    world.start_kubelet(has_injector=False)
    for effect, target, spec, phase, words in (
        ({"kill": {}}, {"names": ["nobody"]}, {}, "NoPods", "matches no running pod: pod nobody in default"),
        ({"partition": {}}, WEB, {"network": {"peers": [{"service": "db"}]}}, "NoPods", "the peers match no"),
        ({"pause": {}}, WEB, {}, "Failed", "pod default/web-0: pause is not supported on a hollow node"),
        ({"failure": {}}, {**WEB, "containers": ["x"]}, {}, "Failed", "no container 'x'; choose from main"),
        ({"partition": {}}, {"names": ["agent"]}, {}, "Failed", "partition is not supported with hostNetwork"),
        ({"pause": {}}, {"names": ["nobody"]}, {"duration": "1s"}, "Finished", "expired before it took effect"),
    ):
        status = await world.inject(effect, target, **spec)
        assert (status["phase"], status.get("conditions")) == (phase, None) and words in status["message"], status
        await world.heal()


@scene(with_world)
async def test_deletion_waits_for_a_kubelet_that_is_down_but_not_forever(world: World) -> None:
    await world.add_pod("web-0")
    await world.inject({"partition": {}})
    await world.stop_kubelet()
    await world.faults.delete("f")
    assert (await world.status())["nodes"]["a"]
    await world.cluster.settle(30)
    assert (await world.faults.list()).items == []


@scene(with_world)
async def test_a_node_can_write_only_its_own_report(world: World) -> None:
    await world.inject({"kill": {}})
    faults = world.node_client.resource(*pod_faults.RESOURCE)
    victim = {"namespace": "default", "name": "db-0", "uid": "1", "node": "b", "state": "Pending"}
    for request in (
        faults.patch("f", {"status": {"pods": [victim]}}, subresource="status"),
        faults.patch("f", {"status": {"nodes": {"b": [{"uid": "1"}]}}}, subresource="status"),
        faults.patch("f", {"metadata": {"labels": {"a": "b"}}}),
        faults.delete("f"),
    ):
        with pytest.raises(ApiError) as refused:
            await request
        assert refused.value.code == 403


@scene(with_world)
async def test_invalid_faults_are_rejected_with_the_field(world: World) -> None:
    for effect, target, spec, field in (
        ({}, WEB, {}, "spec.effect: Required"),
        ({"pause": {}}, {}, {}, "spec.target: Required"),
        ({"pause": {}, "loss": {"percent": 1}}, WEB, {}, "pause and loss cannot be combined"),
        ({"kill": {}}, WEB, {"duration": "1s"}, "spec.duration"),
        ({"pause": {}}, WEB, {"duration": "5"}, "spec.duration"),
        ({"pause": {}}, WEB, {"network": {"cidrs": ["10.0.0.0/8"]}}, "spec.network"),
        ({"partition": {}}, {**WEB, "containers": ["a"]}, {}, "spec.target.containers"),
        ({"partition": {}}, WEB, {"network": {"cidrs": ["10.0.0.1\n-F"]}}, "spec.network.cidrs[0]"),
        ({"partition": {}}, WEB, {"network": {"peers": [{}]}}, "spec.network.peers[0]"),
        ({"loss": {"percent": 0}}, WEB, {}, "spec.effect.loss.percent"),
        ({"delay": {"latency": "2m"}}, WEB, {}, "spec.effect.delay.latency"),
        ({"reorder": {"percent": 5}}, WEB, {}, "spec.effect.delay"),
        ({"bandwidth": {"rate": "1mbps"}}, WEB, {}, "spec.effect.bandwidth.rate"),
        ({"memoryStress": {"size": "nan%"}}, WEB, {}, "spec.effect.memoryStress.size"),
        ({"cpuStress": {"workers": 0}}, WEB, {}, "spec.effect.cpuStress.workers"),
    ):
        with pytest.raises(ApiError) as refused:
            await world.inject(effect, target, **spec)
        assert refused.value.code == 422 and field in refused.value.message, refused.value.message


@scene(with_world)
async def test_pods_of_argosys_own_processes_can_be_peers_or_killed_and_say_what_else_fails(world: World) -> None:
    await world.add_pod("web-0")
    for name in ("coredns", "etcd"):
        spec = {"nodeName": component_pods.NODE_NAME, "containers": [{"name": name, "image": "app:1"}]}
        annotations = {meta.MIRROR: "a", component_pods.PROCESS_ANNOTATION: f"{name}-1"}
        metadata = {"name": name, "namespace": "kube-system", "annotations": annotations}
        pod = await world.cluster.create("pods", {"metadata": metadata, "spec": spec})
        await world.cluster.client.pods.update_status({**pod, "status": {**pod["status"], "podIP": "10.77.2.1"}})
    dns = {"names": ["kube-system/coredns"]}
    for effect, target, more, phase, words in (
        ("kill", {"names": ["coredns"], "namespaces": ["*"]}, {}, "NoPods", ""),
        ("partition", WEB, {"network": {"peers": [dns]}}, "Active", "DNS shares one with the API server"),
        ("pause", dns, {}, "Failed", "pause has no effect"),
        ("kill", {"names": ["kube-system/etcd"]}, {}, "Failed", "only stands for the process etcd-1"),
        ("kill", dns, {}, "Finished", ""),
    ):
        status = await world.inject({effect: {}}, target, **more)
        assert status["phase"] == phase and words in status.get("message", ""), status
        await world.heal()
    assert sorted(map(meta.name, await world.cluster.list("pods"))) == ["etcd", "web-0"]
