"""Tests for the node autoscaler with an externalgrpc provider. Messages are built by field number, to expose a wrong
number in the .proto file.
"""

import struct

import pytest

from argosy._base.pb import externalgrpc_pb2 as pb
from argosy._kube.objects import meta
from argosy._wire.rpc import Code, RpcError
from argosy.control_plane.apiserver.types.protobuf import encode_raw
from argosy.control_plane.apiserver.types.protobuf.wire import encode_varint
from argosy.control_plane.apiserver.types.protobuf.wire import length_delimited as part
from argosy.control_plane.autoscaler.nodes.hollow_provider import HollowProvider
from argosy.control_plane.autoscaler.nodes.provider import (
    Instance,
    InstanceErrorClass,
    InstanceState,
    read_provider_snapshot,
)
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.externalgrpc_pair import connect_provider
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, group, node, run

NONE_OPTIONAL = dict.fromkeys(("NodeGroupTemplateNodeInfo", "NodeGroupGetOptions", "GPULabel"))


def number(field: int, value: int) -> bytes:
    return bytes([field << 3]) + encode_varint(value % (1 << 64))


def hollow(cluster: NodesWorld, *names: str) -> HollowProvider:
    cluster.machines.host_names = True
    return HollowProvider(cluster.machines, [group(name, labels={"pool": name}) for name in names or ["small"]])


@scene(run)
async def test_scale_up_and_down_work_over_externalgrpc(cluster: NodesWorld) -> None:
    cluster.start_with_provider(await connect_provider(cluster, hollow(cluster, "small", "other")))
    cluster.add_pods(3, nodeSelector={"pool": "small"})
    await cluster.settle(60)
    assert set(cluster.pod_placements().values()) == {"host-of-small-1", "host-of-small-2"}
    cluster.remove_pods()
    await cluster.settle(700)
    assert cluster.nodes() == []
    assert cluster.provider.groups_by_name["small"].target_size == 0


@scene(run)
async def test_delete_nodes_request_carries_the_node_name_and_provider_id(cluster: NodesWorld) -> None:
    asked: list[bytes] = []
    client = await connect_provider(
        cluster, hollow(cluster), NodeGroupDeleteNodes=lambda body: asked.append(body) or b""
    )
    cluster.start_with_provider(client)
    cluster.add_pods(1)
    await cluster.settle(60)
    await client.delete_nodes("small", ["hollow://small-1", "hollow://never-came"])
    there, absent = pb.DeleteNodes.FromString(asked[0]).nodes
    assert (there.provider_id, there.name, there.labels["pool"]) == ("hollow://small-1", "host-of-small-1", "small")
    assert asked[0].endswith(
        part(1, part(1, b"hollow://never-came") + part(2, b"hollow://never-came")) + part(2, b"small")
    )
    assert not absent.labels


@scene(run)
async def test_a_smaller_target_is_a_negative_delta(cluster: NodesWorld) -> None:
    asked: list[bytes] = []
    noted = {"NodeGroupDecreaseTargetSize": lambda body: asked.append(body) or b""}
    await (await connect_provider(cluster, hollow(cluster), **noted)).decrease_target_size("small", 2)
    assert asked == [number(1, -2) + part(2, b"small")]


@pytest.mark.parametrize("field", [1, 2], ids=["older", "newer"])
@scene(run)
async def test_a_template_is_read_in_either_form(cluster: NodesWorld, *, field: int) -> None:
    template = part(field, encode_raw(node("t", cpu="3500m"), "v1", "Node"))
    offer = await read_provider_snapshot(
        await connect_provider(cluster, hollow(cluster), NodeGroupTemplateNodeInfo=lambda _: template)
    )
    assert offer.problems == {}
    assert meta.status(offer.groups["small"].template)["allocatable"]["cpu"] == "3500m"


@pytest.mark.parametrize("time", [part(3, number(1, 90 * 10**9)), part(8, number(1, 90))], ids=["older", "newer"])
@scene(run)
async def test_options_are_read_in_either_form(cluster: NodesWorld, *, time: bytes) -> None:
    answer = part(1, b"\x09" + struct.pack("<d", 0.7) + time)
    offer = await read_provider_snapshot(
        await connect_provider(cluster, hollow(cluster), NodeGroupGetOptions=lambda _: answer)
    )
    options = offer.groups["small"].options
    assert (options.scale_down_utilization_threshold, options.scale_down_unneeded_time) == (0.7, 90)
    assert options.max_node_provision_time is None, "left out: as the flag says"


@scene(run)
async def test_failed_instance_carries_its_error_info(cluster: NodesWorld) -> None:
    error = part(1, b"Stockout") + part(2, b"none left") + number(3, 1)
    listed = part(1, part(1, b"x://a") + part(2, number(1, 2) + part(2, error))) + part(1, part(1, b"x://b"))
    client = await connect_provider(cluster, hollow(cluster), NodeGroupNodes=lambda _: listed)
    assert await client.list_instances("small") == [
        Instance(
            "x://a", InstanceState.CREATING, "x://a", InstanceErrorClass.OUT_OF_RESOURCES, "Stockout", "none left"
        ),
        Instance("x://b", InstanceState.RUNNING, "x://b"),
    ]


@scene(run)
async def test_group_without_a_template_scales_up_once_it_has_a_node(cluster: NodesWorld) -> None:
    client = await connect_provider(cluster, hollow(cluster), **NONE_OPTIONAL)
    cluster.start_with_provider(client)
    cluster.add_pods(3)
    await cluster.settle(60)
    assert set(cluster.events("NotTriggerScaleUp")) == {"pod didn't trigger scale-up: 1 no template for new nodes"}
    await client.increase_size("small", 1)
    await cluster.settle(120)
    assert set(cluster.pod_placements().values()) == {"host-of-small-1", "host-of-small-2"}


@scene(run)
async def test_failing_group_does_not_block_other_groups(cluster: NodesWorld) -> None:
    def target(body: bytes) -> bytes:
        if body == part(1, b"broken"):
            raise RpcError(Code.INTERNAL, "the cloud is away")
        return number(1, cluster.provider.groups_by_name["small"].target_size)

    cluster.start_with_provider(
        await connect_provider(cluster, hollow(cluster, "broken", "small"), NodeGroupTargetSize=target)
    )
    cluster.add_pods(1)
    await cluster.settle(60)
    assert cluster.nodes() == ["host-of-small-1"]
    said = "cannot scale node group broken: NodeGroupTargetSize: the cloud is away"
    assert cluster.events("NodeGroupsHeld") == [said]


@pytest.mark.parametrize("answer", [None, lambda _: b"\xff"], ids=["unimplemented", "unreadable"])
@scene(run)
async def test_failing_node_groups_call_suspends_all_scaling(cluster: NodesWorld, *, answer: None) -> None:
    cluster.start_with_provider(await connect_provider(cluster, hollow(cluster), NodeGroups=answer))
    cluster.add_pods(1)
    await cluster.settle(30)
    (said,) = cluster.events("NodeGroupsHeld")
    assert said.startswith("the node provider is unavailable: NodeGroups: ")
    assert cluster.provider.calls == []
