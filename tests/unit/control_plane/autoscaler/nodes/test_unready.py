"""Tests for scaling while nodes are not ready, with the whole autoscaler in virtual time."""

from dataclasses import replace

from argosy.control_plane.autoscaler.nodes.provider import ProviderError
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, group, run


def set_all_ready(cluster: NodesWorld, status: str) -> None:
    for name in cluster.nodes():
        cluster.api.change("nodes", name, {"status": {"conditions": [{"type": "Ready", "status": status}]}})


async def fill_first_group(cluster: NodesWorld, count: int) -> None:
    cluster.start(*(group(name, most=9, labels={"pool": name}) for name in ("first", "second")))
    cluster.add_pods(count, cpu="2", nodeSelector={"pool": "first"})
    await cluster.settle(60)
    cluster.provider.calls.clear()


@scene(run)
async def test_a_dead_group_suspends_scale_down_but_not_the_scale_up_of_others(cluster: NodesWorld) -> None:
    await fill_first_group(cluster, 5)
    await cluster.settle(900)
    set_all_ready(cluster, "Unknown")
    cluster.add_pods(1, first=5)
    await cluster.settle(60)
    cluster.remove_pods()
    await cluster.settle(1500)
    assert cluster.provider.calls == ["increase second 1"]
    assert "scale-down is suspended" in cluster.status()
    set_all_ready(cluster, "True")
    await cluster.settle(900)
    assert cluster.nodes() == []


@scene(run)
async def test_a_dead_group_that_cannot_be_listed_does_not_stop_others(cluster: NodesWorld) -> None:
    await fill_first_group(cluster, 5)
    await cluster.settle(900)
    list_instances = cluster.provider.list_instances

    async def list_second(name: str) -> object:
        if name == "first":
            raise ProviderError("the zone is down")
        return await list_instances(name)

    cluster.provider.list_instances = list_second
    set_all_ready(cluster, "Unknown")
    cluster.add_pods(1, first=5)
    await cluster.settle(60)
    assert cluster.provider.calls == ["increase second 1"]


@scene(run)
async def test_young_nodes_that_went_silent_are_not_awaited(cluster: NodesWorld) -> None:
    await fill_first_group(cluster, 4)
    set_all_ready(cluster, "Unknown")
    cluster.add_pods(1, first=4)
    await cluster.settle(60)
    assert cluster.provider.calls == ["increase second 1"]
    assert "scale-down is suspended" in cluster.status()


@scene(run)
async def test_a_young_node_is_awaited_until_its_machine_stops(cluster: NodesWorld) -> None:
    await fill_first_group(cluster, 1)
    set_all_ready(cluster, "False")
    cluster.add_pods(1, first=1, nodeSelector={"pool": "first"})
    await cluster.settle(60)
    assert cluster.provider.calls == []
    instances = cluster.provider._instances["first"]
    instances["first-1"] = replace(instances["first-1"], is_stopped=True)
    await cluster.settle(60)
    assert cluster.provider.calls == ["increase first 1"]
    assert cluster.events("NodeGroupUnhealthy") == ["node group first: it has nodes whose machines have stopped"]
