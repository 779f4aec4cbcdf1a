"""Tests for the externalgrpc service that exposes a provider to a cluster autoscaler."""

import asyncio
from dataclasses import replace

import pytest

from argosy._base.pb import externalgrpc_pb2 as pb
from argosy._wire.rpc import Call
from argosy.control_plane.autoscaler.nodes.externalgrpc import messages, service
from argosy.control_plane.autoscaler.nodes.hollow_provider import HollowProvider
from argosy.control_plane.autoscaler.nodes.provider import (
    GroupOptions,
    InstanceErrorClass,
    ProviderError,
    read_provider_snapshot,
)
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.externalgrpc_pair import connect_provider
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, PricedProvider, group, pod, run


class SlowProvider(HollowProvider):
    refresh_count = 0

    async def refresh(self) -> None:
        self.refresh_count += 1
        await asyncio.sleep(7)


@scene(run)
async def test_a_node_is_found_by_its_provider_id_or_its_name(cluster: NodesWorld) -> None:
    provider = HollowProvider(cluster.machines, [group("small", 1, 4)])
    await provider.increase_size("small", 1)
    ask = service.build_grpc_methods(provider).unary[messages.GRPC_SERVICE_PATH + "NodeGroupForNode"]

    async def group_of(**node: str) -> tuple[str, int, int]:
        body = pb.OfNode(node=pb.Node(**node)).SerializeToString()
        found = pb.GroupOfNode.FromString(await ask(body, Call(""))).group
        return found.id, found.min_size, found.max_size

    assert await group_of(name="host", provider_id="hollow://small-1") == ("small", 1, 4)
    assert await group_of(name="small-1") == ("small", 1, 4)
    assert await group_of(name="control-plane") == ("", 0, 0)


@scene(run)
async def test_size_changes_show_at_once_and_respect_group_limits(cluster: NodesWorld) -> None:
    client = await connect_provider(
        cluster, HollowProvider(cluster.machines, [group("small", most=3), group("other")])
    )
    await client.increase_size("small", 2)
    assert (await client.list_groups())[0].target_size == 2
    await cluster.settle(60)
    await client.refresh()
    for change, said in (
        (client.increase_size("small", 2), "size increase too large, desired: 4 max: 3"),
        (client.increase_size("small", -1), "size increase must be positive"),
        (client.increase_size("absent", 1), "there is no node group 'absent'"),
        (client.decrease_target_size("small", -1), "size decrease must be negative"),
        (client.decrease_target_size("small", 1), "a smaller target would delete nodes"),
        (client.delete_nodes("other", ["hollow://small-1"]), "hollow://small-1 is not a node of group other"),
        (client.delete_nodes("small", ["hollow://small-1", "stranger"]), "stranger is not a node of group small"),
    ):
        with pytest.raises(ProviderError, match=said):
            await change
    await client.delete_nodes("small", ["hollow://small-1", "hollow://small-1"])
    assert cluster.provider.calls == ["increase small 2", "delete small small-1"]


@scene(run)
async def test_group_options_fall_back_to_the_callers_defaults(cluster: NodesWorld) -> None:
    own = replace(group("own"), options=GroupOptions(scale_down_unneeded_time=1.5), gpu_label="accelerator")
    offer = await read_provider_snapshot(
        await connect_provider(cluster, HollowProvider(cluster.machines, [own, group("plain")]))
    )
    options = offer.groups["own"].options
    assert (options.scale_down_unneeded_time, options.max_node_provision_time) == (1.5, 900)
    assert options.scale_down_utilization_threshold == 0.5
    assert offer.groups["plain"].options == GroupOptions()
    assert offer.groups["own"].gpu_label == "accelerator"


@scene(run)
async def test_prices_are_those_of_the_groups_template(cluster: NodesWorld) -> None:
    groups = [group("usual", cpu="4"), group("spot", cpu="6", labels={"rate": "0.5"})]
    client = await connect_provider(cluster, PricedProvider(cluster.machines, groups))
    assert [await client.node_price(item.template) for item in await client.list_groups()] == [4, 3]
    assert await client.pod_price(pod("a", cpu="250m")) == 0.25


@scene(run)
async def test_unsupported_provider_calls_return_unimplemented(cluster: NodesWorld) -> None:
    client = await connect_provider(cluster, HollowProvider(cluster.machines, [replace(group(), template=None)]))
    assert (await client.list_groups())[0].template is None
    with pytest.raises(ProviderError) as refusal:
        await client.pod_price(pod("a"))
    assert refusal.value.code == "UNIMPLEMENTED"


@scene(run)
async def test_provider_errors_are_passed_to_the_client(cluster: NodesWorld) -> None:
    client = await connect_provider(cluster, HollowProvider(cluster.machines, [group()]))
    faults = cluster.provider.faults
    faults.unreachable = True
    with pytest.raises(ProviderError, match="the provider is unreachable") as refusal:
        await client.refresh()
    assert refusal.value.is_transient
    faults.unreachable, faults.instance_error = False, InstanceErrorClass.QUOTA_EXCEEDED
    await client.increase_size("small", 1)
    (instance,) = await client.list_instances("small")
    assert (instance.error_class, instance.error_code) == (InstanceErrorClass.OUT_OF_RESOURCES, "QuotaExceeded")
    faults.reported_target_size = 1 << 40
    assert "its target size is 1099511627776" in (await read_provider_snapshot(client)).problems["small"]


@scene(run)
async def test_refresh_continues_after_the_client_times_out(cluster: NodesWorld) -> None:
    provider = SlowProvider(cluster.machines, [group()])
    client = await connect_provider(cluster, provider)
    with pytest.raises(ProviderError):
        await client.refresh()
    assert list((await read_provider_snapshot(client)).groups) == ["small"]
    assert provider.refresh_count == 1
