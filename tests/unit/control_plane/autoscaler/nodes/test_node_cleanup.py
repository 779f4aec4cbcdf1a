"""Tests for nodes whose machines are gone, with the whole autoscaler in virtual time."""

from dataclasses import replace
from unittest.mock import AsyncMock

from argosy.control_plane.autoscaler.nodes.provider import InstanceErrorClass, ProviderError
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, group, node, run


def set_ready(cluster: NodesWorld, name: str, status: str) -> None:
    cluster.api.change("nodes", name, {"status": {"conditions": [{"type": "Ready", "status": status}]}})


async def with_nodes(cluster: NodesWorld, count: int) -> list[str]:
    cluster.start(group("small", most=9))
    cluster.add_pods(2 * count)
    await cluster.settle(60)
    for name in cluster.nodes():
        cluster.api.change("nodes", name, {"spec": {"providerID": f"hollow://{name}"}})
    await cluster.settle(20)
    return cluster.nodes()


@scene(run)
async def test_node_is_deleted_only_when_unready_and_its_instance_is_gone(cluster: NodesWorld) -> None:
    gone, unready, detached = await with_nodes(cluster, 3)
    cluster.api.put("nodes", {**node("stranger", ready=False), "spec": {"providerID": "other://1"}})
    for name in (gone, unready):
        set_ready(cluster, name, "Unknown")
    for name in (gone, detached):
        del cluster.provider._instances["small"][name]
    await cluster.settle(20)
    assert cluster.nodes() == [unready, detached, "stranger"]
    assert cluster.events("DeletingNode") == [f"Deleting node {gone} because it does not exist in the cloud provider"]


@scene(run)
async def test_vanished_nodes_are_deleted_even_when_the_cluster_is_unhealthy(cluster: NodesWorld) -> None:
    names = await with_nodes(cluster, 5)
    await cluster.settle(900)
    for name in names:
        set_ready(cluster, name, "Unknown")
    await cluster.settle(20)
    assert "too many nodes are not ready" in cluster.status()
    cluster.provider._instances["small"].clear()
    await cluster.settle(20)
    assert cluster.nodes() == []


@scene(run)
async def test_a_group_that_cannot_be_listed_loses_no_node(cluster: NodesWorld) -> None:
    [name] = await with_nodes(cluster, 1)

    async def refused(_group: str) -> None:
        raise ProviderError("no")

    cluster.provider.list_instances = refused
    set_ready(cluster, name, "Unknown")
    await cluster.settle(60)
    assert cluster.nodes() == [name]


@scene(run)
async def test_failed_instance_is_deleted_together_with_its_node(cluster: NodesWorld) -> None:
    [name] = await with_nodes(cluster, 1)
    members = cluster.provider._instances["small"]
    members[name] = replace(members[name], error_class=InstanceErrorClass.OUT_OF_RESOURCES)
    set_ready(cluster, name, "Unknown")
    await cluster.settle(30)
    assert cluster.nodes() == [] and not members


@scene(run)
async def test_unknown_instances_are_checked_with_the_cloud_at_a_limited_rate(cluster: NodesWorld) -> None:
    cluster.start(group("small"))
    asked = []

    async def is_gone(provider_id: str) -> bool:
        asked.append(provider_id)
        if provider_id.endswith("unknown"):
            raise ProviderError("throttled", is_transient=True)
        return provider_id.endswith("gone")

    cluster.provider.is_gone = is_gone
    for name in ("a-unknown", "gone", "off"):
        cluster.api.put("nodes", {**node(name, ready=False), "spec": {"providerID": f"cloud://{name}"}})
    cluster.api.put("nodes", node("by-hand", ready=False))
    await cluster.settle(85)
    assert cluster.nodes() == ["a-unknown", "by-hand", "off"]
    assert asked.count("cloud://off") == 3


@scene(run)
async def test_stopped_machines_outside_the_groups_do_not_suspend_scaling(cluster: NodesWorld) -> None:
    cluster.start(group("small"), max_node_startup_time=1)
    cluster.provider.is_gone = AsyncMock(return_value=False)
    cluster.provider.is_stopped = AsyncMock(return_value=True)
    for name in "abcd":
        cluster.api.put("nodes", {**node(name, ready=False), "spec": {"providerID": f"cloud://{name}"}})
    cluster.add_pods(1)
    await cluster.settle(60)
    assert cluster.pod_placements() == {"web-0": "small-1"}
