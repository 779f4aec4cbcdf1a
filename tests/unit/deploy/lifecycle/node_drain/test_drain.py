"""Test draining a node with a real API server and real controllers, in virtual time."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from argosy._kube.objects import conditions, meta
from argosy._kube.objects import load_balancer as lb
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.load_balancer import EXCLUDE_NODE_LABEL
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy.deploy.lifecycle.node_drain.drain import Drain, DrainError, drained
from argosy.deploy.lifecycle.node_drain.node_losses import LossError
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster
from tests.unit.control_plane.controllers.cluster import run as run_cluster
from tests.unit.control_plane.controllers.disruption.test_controller import PDBS, make_pdb
from tests.unit.control_plane.controllers.world import daemon_set, deployment, node

CONTROLLERS = (
    "deployment-controller", "replicaset-controller", "daemonset-controller", "disruption-controller",
    "endpointslice-controller",
)  # fmt: skip
LEASES = "leases.coordination.k8s.io"
TIMEOUT_S = 60.0


async def drain_node(api: Client, name: str, drain: Drain | None = None) -> None:
    async with drained(api, name, drain or Drain(TIMEOUT_S)):
        pass


async def set_node_ready(cluster: Cluster, name: str, state: str = "True") -> None:
    change = {"status": {"conditions": [{"type": "Ready", "status": state}]}}
    await cluster.patch("nodes", name, change, "status")


async def nodes_with_ready_pods(cluster: Cluster, app: str) -> list[str]:
    """Return the nodes of the app's Ready, non-terminating pods."""
    pods = [pod for pod in await cluster.list("pods") if meta.labels(pod)["app"] == app and not meta.is_deleting(pod)]
    return sorted(meta.spec(pod)["nodeName"] for pod in pods if conditions.is_true(pod, "Ready"))


async def cordon_state(cluster: Cluster, name: str) -> tuple[bool, bool]:
    found = await cluster.get("nodes", name)
    assert found is not None
    return bool(meta.spec(found).get("unschedulable")), EXCLUDE_NODE_LABEL in meta.labels(found)


def service(name: str) -> JsonObject:
    spec = {"selector": {"app": name}, "ports": [{"port": 80, "targetPort": 8080}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "default"}, "spec": spec}


def run(body: Callable[[Cluster], Awaitable[None]]) -> None:
    """Run `body` with nodes a and b, three `web` pods and an `agent` pod per node, all behind Services."""

    async def main(cluster: Cluster) -> None:
        for name in ("a", "b"):
            await cluster.create("nodes", node(name))
            await set_node_ready(cluster, name)
            await cluster.patch("nodes", name, {"spec": {"taints": None}})
        cluster.start_controllers(*CONTROLLERS)
        cluster.start_kubelet("a", "b")
        for name in ("web", "agent"):
            await cluster.create("services", service(name))
        await cluster.create("deployments.apps", deployment())
        await cluster.create("daemonsets.apps", daemon_set())
        await cluster.settle(20)
        assert (
            set(await nodes_with_ready_pods(cluster, "web"))
            == set(await nodes_with_ready_pods(cluster, "agent"))
            == {"a", "b"}
        )
        await body(cluster)

    run_cluster(main)


@scene(run)
async def test_drain_respects_pdbs_and_keeps_daemon_pods(cluster: Cluster) -> None:
    await cluster.create(PDBS, make_pdb(minAvailable=2))
    await cluster.settle()
    draining = cluster.start(drain_node(cluster.client, "a"))
    while not draining.done():
        assert len(await nodes_with_ready_pods(cluster, "web")) >= 2
        await asyncio.sleep(0.1)
    draining.result()
    assert set(await nodes_with_ready_pods(cluster, "web")) == {"b"}
    assert await nodes_with_ready_pods(cluster, "agent") == ["a", "b"]
    pieces = await cluster.list("endpointslices.discovery.k8s.io")
    endpoints = [(piece, item) for piece in pieces for item in piece.get("endpoints") or ()]
    there = [meta.labels(piece)["kubernetes.io/service-name"] for piece, item in endpoints if item["nodeName"] == "a"]
    assert there == ["agent"]
    assert await cordon_state(cluster, "a") == (True, True)


@pytest.mark.parametrize("before", [False, True])
@scene(run)
async def test_failed_drain_restores_the_nodes_cordon_state(cluster: Cluster, *, before: bool) -> None:
    await cluster.create(PDBS, make_pdb(maxUnavailable=0))
    await cluster.patch("nodes", "a", {"spec": {"unschedulable": before}})
    await cluster.settle()
    said = r"the drain of a timed out after 60 s: pod default/web-"
    said += r".*The disruption budget web needs 3 healthy"
    with pytest.raises(DrainError, match=said):
        await drain_node(cluster.client, "a")
    assert "a" in await nodes_with_ready_pods(cluster, "web")
    assert await cordon_state(cluster, "a") == (before, False)


@scene(run)
async def test_drain_does_not_wait_for_pods_of_an_absent_node(cluster: Cluster) -> None:
    await drain_node(cluster.client, "unknown")
    await cluster.create(PDBS, make_pdb(maxUnavailable=0))
    await cluster.settle()
    draining = cluster.start(drain_node(cluster.client, "a"))
    await cluster.settle()
    assert not draining.done()
    await set_node_ready(cluster, "a", "Unknown")
    await cluster.settle(1)
    assert draining.done()
    await drain_node(cluster.client, "a")


@scene(run)
async def test_drain_waits_for_load_balancer_addresses_to_move(cluster: Cluster) -> None:
    about = {"name": lb.lease_name("a"), "namespace": lb.LEASE_NAMESPACE}
    annotations = {lb.HELD_ADDRESSES_ANNOTATION: "10.77.200.1"}
    kind = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease"}
    await cluster.create(LEASES, {**kind, "metadata": {**about, "annotations": annotations}, "spec": {}})
    with pytest.raises(DrainError, match=r"it still holds the load balancer addresses 10\.77\.200\.1"):
        await drain_node(cluster.client, "a")
    draining = cluster.start(drain_node(cluster.client, "a"))
    await cluster.settle(10)
    assert not draining.done()
    assert await cordon_state(cluster, "a") == (True, True)
    change = {"metadata": {"annotations": {lb.HELD_ADDRESSES_ANNOTATION: ""}}}
    await cluster.patch(LEASES, f"{lb.LEASE_NAMESPACE}/{lb.lease_name('a')}", change)
    await cluster.settle(1)
    assert draining.done()


async def add_bare_pod(cluster: Cluster, name: str, phase: str = "Running") -> None:
    spec = {"nodeName": "a", "containers": [{"name": "c", "image": "app"}]}
    about = {"name": name, "namespace": "default", "labels": {"app": name}}
    await cluster.create("pods", {"apiVersion": "v1", "kind": "Pod", "metadata": about, "spec": spec})
    await cluster.patch("pods", f"default/{name}", {"status": {"phase": phase}}, "status")


@scene(run)
async def test_drain_evicts_nothing_while_a_pod_would_be_lost(cluster: Cluster) -> None:
    await add_bare_pod(cluster, "lonely")
    with pytest.raises(LossError, match=r"pod default/lonely, which no controller replaces\n.*--accept-loss"):
        await drain_node(cluster.client, "a")
    assert not any(map(meta.is_deleting, await cluster.list("pods")))
    assert await cordon_state(cluster, "a") == (False, False)


@scene(run)
async def test_blocked_drain_knows_the_pods_that_it_has_destroyed(cluster: Cluster) -> None:
    await add_bare_pod(cluster, "lonely")
    await add_bare_pod(cluster, "done", "Succeeded")
    await cluster.create(PDBS, make_pdb(maxUnavailable=0))
    await cluster.settle()
    drain = Drain(TIMEOUT_S, accept_loss=True, keeps_finished_pods=True)
    with pytest.raises(DrainError):
        await drain_node(cluster.client, "a", drain)
    assert drain.lost == ["pod default/lonely, which no controller replaces"]
    assert await cluster.get("pods", "default/lonely") is None
    assert await cluster.get("pods", "default/done") is not None


@scene(run)
async def test_the_sdks_drain_refuses_a_loss_and_respects_a_pdb(cluster: Cluster) -> None:
    nodes = cluster.client.nodes
    spec = {"nodeName": "a", "containers": [{"name": "main", "image": "any"}]}
    await cluster.create(
        "pods",
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "bare", "namespace": "default", "labels": {"app": "bare"}},
            "spec": spec,
        },
    )
    with pytest.raises(ApiError, match="default/bare, which no controller replaces"):
        await nodes.drain("a")
    assert await cordon_state(cluster, "a") == (False, False)
    await cluster.create(PDBS, make_pdb(minAvailable=3))
    await cluster.settle(5)
    with pytest.raises(ApiError, match=r"timed out after 5 s.*disruption budget"):
        await nodes.drain("a", accept_loss=True, timeout_s=5)
    await cluster.client.poddisruptionbudgets.delete_collection(namespace="default")
    assert all(key.startswith("default/web-") for key in await nodes.drain("a"))
    assert [meta.labels(pod)["app"] for pod in await nodes.list_pods("a")] == ["agent"]
