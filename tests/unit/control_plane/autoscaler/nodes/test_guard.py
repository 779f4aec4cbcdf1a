"""Tests for the check that every deletion passes, and for what is reported when it refuses one."""

from dataclasses import replace

import pytest

from argosy._base.pb import externalgrpc_pb2 as pb
from argosy._wire.rpc import Call, RpcError
from argosy.control_plane.autoscaler.nodes.down.drain import SAFE_TO_EVICT_ANNOTATION
from argosy.control_plane.autoscaler.nodes.externalgrpc import messages, service
from argosy.control_plane.autoscaler.nodes.guard import ClusterReader, DeletionGuard
from argosy.control_plane.autoscaler.nodes.hollow_provider import HollowProvider
from argosy.control_plane.autoscaler.nodes.provider import InstanceErrorClass
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import SETTINGS, NodesWorld, group, node, run, with_options

DISCOVERED = replace(group("small"), is_discovered=True)


@scene(run)
async def test_a_discovered_group_whose_machines_are_strangers_is_held(cluster: NodesWorld) -> None:
    cluster.start(DISCOVERED, max_node_provision_time=30)
    cluster.provider.faults.never_registers = True
    await cluster.provider.increase_size("small", 1)
    cluster.add_pods(4)
    await cluster.settle(90)
    assert cluster.provider.calls == ["increase small 1"]
    assert "may belong to another cluster" in cluster.events("NodeGroupsHeld")[0]
    assert "status: Healthy" not in cluster.status()


@pytest.mark.parametrize(
    ("provider_id", "is_kept"),
    [("", True), ("k3s://new", True), ("hollow:///SMALL-1", True), ("hollow://other", False)],
)
@scene(run)
async def test_a_requested_machine_is_kept_only_if_a_newer_node_may_be_it(
    cluster: NodesWorld, *, provider_id: str, is_kept: bool
) -> None:
    cluster.api.put("nodes", node("base", cpu="100m"))
    cluster.start(DISCOVERED, max_node_provision_time=30)
    cluster.provider.faults.never_registers = True
    cluster.add_pods(1)
    await cluster.settle(25)
    cluster.api.put("nodes", {**node("new"), "spec": {"providerID": provider_id}})
    await cluster.settle(60)
    assert ("delete small small-1" not in cluster.provider.calls) == is_kept
    assert any("may be Node new" in text for text in cluster.events("NodeGroupsHeld")) == is_kept


@scene(run)
async def test_a_group_in_a_region_without_nodes_is_the_last_resort(cluster: NodesWorld) -> None:
    cluster.start(
        replace(DISCOVERED, region_prefix="far://"), group("large", most=1, cpu="3"), max_node_provision_time=60
    )
    cluster.provider.faults.never_registers = True
    cluster.add_pods(1)
    await cluster.settle(200)
    assert sorted(cluster.provider.calls[1:]) == ["delete large large-1", "increase small 1"]


@scene(run)
async def test_a_failed_machine_does_not_take_the_busy_nodes_of_its_group_along(cluster: NodesWorld) -> None:
    cluster.start(with_options(group("slice", most=2), zero_or_max_node_scaling=True))
    cluster.add_pods(1)
    await cluster.settle(60)
    cluster.provider.faults.instance_error = InstanceErrorClass.OTHER
    await cluster.provider.increase_size("slice", 1)
    await cluster.settle(30)
    assert len(cluster.nodes()) == 2
    assert "it runs pod default/web-0" in cluster.events("NodeGroupUnhealthy")[0]


@pytest.mark.parametrize("safe_to_evict", ["true", "false", "on-completion"])
@scene(run)
async def test_an_external_autoscaler_can_delete_only_a_drained_node(
    cluster: NodesWorld, *, safe_to_evict: str
) -> None:
    provider = HollowProvider(cluster.machines, [group("small")], start_s=1)
    guard = DeletionGuard(
        provider, ClusterReader.from_client(cluster.world.client), SETTINGS, cluster.world.host.clock
    )
    delete = service.build_grpc_methods(provider, guard).unary[messages.GRPC_SERVICE_PATH + "NodeGroupDeleteNodes"]
    request = pb.DeleteNodes(id="small", nodes=[pb.Node(name="small-1")]).SerializeToString()
    await provider.increase_size("small", 1)
    await cluster.settle(2)
    cluster.add_pods(1, nodeName="small-1", annotations={SAFE_TO_EVICT_ANNOTATION: safe_to_evict})
    with pytest.raises(RpcError, match="has not been drained"):
        await delete(request, Call(""))
    cluster.remove_pods()
    await delete(request, Call(""))
    assert cluster.nodes() == []


@scene(run)
async def test_a_scale_up_from_zero_gives_no_claim_to_machines_that_others_request(cluster: NodesWorld) -> None:
    cluster.start(DISCOVERED, max_node_provision_time=30)
    cluster.provider.faults.never_registers = True
    cluster.add_pods(1)
    await cluster.settle(100)
    await cluster.provider.increase_size("small", 1)
    await cluster.settle(100)
    assert cluster.provider.calls == ["increase small 1", "delete small small-1", "increase small 1"]
    assert "may belong to another cluster" in cluster.status()


@pytest.mark.parametrize("joins", [True, False])
@scene(run)
async def test_nothing_is_deleted_while_a_group_exceeds_its_target_size(cluster: NodesWorld, *, joins: bool) -> None:
    cluster.start(group("small"), max_node_provision_time=60, scale_down_unneeded_time=30)
    cluster.add_pods(2)
    await cluster.settle(60)
    cluster.provider.faults.never_registers = not joins
    cluster.provider.faults.reported_target_size = 1
    await cluster.provider.increase_size("small", 1)
    await cluster.settle(800)
    assert cluster.provider.calls == ["increase small 1"] * 2
    assert "more machines than its target size" in cluster.events("NodeGroupUnhealthy")[0]
    assert not cluster.events("ScaleDownFailed")
    cluster.provider.faults.reported_target_size = None
    await cluster.settle(100)
    assert cluster.provider.calls[2:] == ["delete small small-2"]
