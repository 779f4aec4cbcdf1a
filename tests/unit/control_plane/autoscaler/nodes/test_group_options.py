"""Tests that a provider's per-group options override the flags."""

from argosy.control_plane.autoscaler.nodes.provider import InstanceErrorClass, NodeGroup, validate_group
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, group, run, with_options


def pool(name: str, **options: float) -> NodeGroup:
    return with_options(group(name, most=3, labels={"pool": name}), **options)


@scene(run)
async def test_group_overrides_utilization_threshold_and_unneeded_time(cluster: NodesWorld) -> None:
    eager = pool("eager", scale_down_unneeded_time=30)
    cluster.start(
        eager, pool("never", scale_down_utilization_threshold=0), pool("usual"), scale_down_delay_after_add=0
    )
    for number, name in enumerate(cluster.provider.groups_by_name):
        cluster.add_pods(1, first=number, nodeSelector={"pool": name})
    await cluster.settle(90)
    cluster.remove_pods()
    await cluster.settle(70)
    assert [name[:5] for name in cluster.nodes()] == ["never", "usual"]
    await cluster.settle(700)
    assert [name[:5] for name in cluster.nodes()] == ["never"]


@scene(run)
async def test_group_overrides_max_node_provision_time(cluster: NodesWorld) -> None:
    cluster.start(pool("quick", max_node_provision_time=60))
    cluster.provider.faults.never_registers = True
    cluster.add_pods(1)
    await cluster.settle(100)
    assert cluster.provider.calls == ["increase quick 1", "delete quick quick-1"]
    assert cluster.events("ScaleUpTimedOut") == ["Nodes added to group quick failed to register within 60s"]


@scene(run)
async def test_zero_or_max_group_scales_up_and_down_as_a_whole(cluster: NodesWorld) -> None:
    cluster.start(pool("slice", zero_or_max_node_scaling=True), max_scale_down_parallelism=1)
    cluster.add_pods(2)
    await cluster.settle(700)
    assert len(cluster.nodes()) == 3
    assert "its group can only be removed as a whole" in cluster.status()
    cluster.remove_pods()
    await cluster.settle(650)
    assert cluster.provider.calls == ["increase slice 3", "delete slice slice-1,slice-2,slice-3"]


@scene(run)
async def test_zero_or_max_group_never_scales_up_partially(cluster: NodesWorld) -> None:
    cluster.start(pool("slice", zero_or_max_node_scaling=True), cores_total=(0, 5))
    cluster.add_pods(1)
    await cluster.settle(30)
    assert cluster.provider.calls == []
    await cluster.provider.increase_size("slice", 1)
    cluster.provider.faults.instance_error = InstanceErrorClass.OUT_OF_RESOURCES
    await cluster.provider.increase_size("slice", 2)
    await cluster.settle(30)
    assert cluster.provider.calls[2:] == ["delete slice slice-1,slice-2,slice-3"]


def test_invalid_group_options_are_reported() -> None:
    said = "its option scale-down-utilization-threshold is 50"
    assert validate_group(pool("a", scale_down_utilization_threshold=50)) == said
    assert validate_group(pool("a", scale_down_unneeded_time=-1)) == "its option scale-down-unneeded-time is -1"
