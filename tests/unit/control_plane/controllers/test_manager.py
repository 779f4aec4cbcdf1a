"""Tests for all controllers together against the real API server: an application's lifecycle and leader failover."""

from pathlib import Path

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.discovery import discover
from argosy.control_plane.controllers.all import ALL_CONTROLLERS
from argosy.control_plane.controllers.garbage_collection.controller import is_collectable
from argosy.control_plane.controllers.manager import select_controllers
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.world import deployment, template

SERVICE: JsonObject = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "web", "namespace": "default"},
    "spec": {"selector": {"app": "web"}, "ports": [{"name": "http", "port": 80, "targetPort": "http"}]},
}


async def ready_addresses(cluster: Cluster) -> list[str]:
    return [
        address
        for each in await cluster.list("endpointslices.discovery.k8s.io")
        if meta.labels(each).get("kubernetes.io/service-name") == "web"
        for item in each.get("endpoints") or ()
        if item["conditions"]["ready"]
        for address in item["addresses"]
    ]


@scene("with_tokens")
async def test_application_rolls_out_end_to_end_with_all_controllers(cluster: Cluster, *, tmp_path: Path) -> None:
    ca = tmp_path / "ca.crt"
    ca.write_text("PEM")
    cluster.start_controllers(cluster_cidr=("10.244.0.0/16",), root_ca=str(ca), node_startup_grace_period=1e6)
    for name in ("a", "b", "c"):
        await cluster.create("nodes", {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}})
    cluster.start_kubelet("a", "b", "c")
    await cluster.settle(1)
    assert await cluster.get("configmaps", "default/kube-root-ca.crt") is not None
    await cluster.create("deployments.apps", deployment())
    await cluster.create("services", SERVICE)
    await cluster.settle(5)
    assert len(await ready_addresses(cluster)) == 3
    least: list[int] = []

    async def observe() -> None:
        async for _ in cluster.resource("endpointslices.discovery.k8s.io").watch():
            least.append(len(await ready_addresses(cluster)))

    cluster.start(observe())
    await cluster.settle(1)
    await cluster.patch("deployments.apps", "default/web", {"spec": {"template": template("app:2")}})
    await cluster.settle(20)
    assert min(least) >= 3
    assert len(least) > 6
    found = await cluster.get("deployments.apps", "default/web")
    assert found is not None
    progressing = conditions.get(found, "Progressing")
    assert progressing is not None and progressing["reason"] == "NewReplicaSetAvailable"
    assert meta.annotations(found)["deployment.kubernetes.io/revision"] == "2"
    images = {each["spec"]["containers"][0]["image"] for each in await cluster.list("pods")}
    assert images == {"app:2"}
    endpoints = await cluster.get("endpoints", "default/web")
    assert endpoints is not None and len(endpoints["subsets"][0]["addresses"]) == 3


async def versions(cluster: Cluster) -> dict[str, str]:
    """Return the resourceVersion of every object except Events, which expire on their own."""
    return {
        f"{kind.plural} {meta.key(obj)}": meta.resource_version(obj)
        for kind in (await discover(cluster.client)).resources
        if is_collectable(kind)
        for obj in (await cluster.client.resource(kind.group, kind.version, kind.plural).list()).items
    }


@scene(run, polls=True)
async def test_idle_cluster_gets_no_writes(cluster: Cluster) -> None:
    cluster.start_controllers("*", "-node-lifecycle-controller", cluster_cidr=("10.244.0.0/16",))
    await cluster.create("nodes", {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}})
    cluster.start_kubelet("a")
    await cluster.settle(1)
    await cluster.create("deployments.apps", deployment())
    await cluster.create("services", SERVICE)
    await cluster.settle(60)
    before = await versions(cluster)
    await cluster.settle(3600)
    assert len(before) > 50
    assert await versions(cluster) == before


@scene(run)
async def test_standby_manager_takes_over_from_a_dead_leader(cluster: Cluster) -> None:
    cluster.start_kubelet("a")
    first = cluster.start_controllers(
        "deployment-controller", "replicaset-controller", leader_elect=True, identity="one"
    )
    await cluster.settle(3)
    second = cluster.start_controllers(
        "deployment-controller", "replicaset-controller", leader_elect=True, identity="two"
    )
    await cluster.create("deployments.apps", deployment())
    await cluster.settle(10)
    assert len(await cluster.list("pods")) == 3
    assert first.controllers and not second.controllers
    await cluster.crash(first)
    await cluster.patch("deployments.apps", "default/web", {"spec": {"replicas": 5}})
    await cluster.settle(10)
    assert len(await cluster.list("pods")) == 3
    await cluster.settle(15)
    assert second.controllers
    assert len(await cluster.list("pods")) == 5
    lease = await cluster.get("leases.coordination.k8s.io", "kube-system/kube-controller-manager")
    assert lease is not None and lease["spec"]["holderIdentity"] == "two"


def test_a_controller_whose_gate_is_off_does_not_run() -> None:
    assert select_controllers(["storage-version-migrator-controller"]) == []


def test_controllers_are_selected_by_name(emulate) -> None:
    emulate("1.37")
    names = [kind.name for kind in ALL_CONTROLLERS]
    assert len(set(names)) == len(names)
    assert [kind.name for kind in select_controllers(["*", "-deployment-controller"])] == names[1:]
    assert [kind.name for kind in select_controllers(["deployment-controller"])] == ["deployment-controller"]
