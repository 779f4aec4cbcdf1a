"""Tests for expanders, which choose the node group to scale up."""

from typing import Any

import pytest

from argosy._base.host import SeededRng
from argosy.control_plane.autoscaler.nodes.provider import NodeGroup
from argosy.control_plane.autoscaler.nodes.up import expanders, price, priority
from argosy.control_plane.autoscaler.nodes.up.scale_up import ExpansionOption
from tests.support.scene import scene, virtual_time
from tests.unit.control_plane.autoscaler.externalgrpc_pair import connect_provider
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, PricedProvider, gpu_group, group, run

GROUPS = (
    group("tight", most=2, cpu="1", memory="128Mi"),
    group("middle", cpu="2", memory="1Gi"),
    group("large", cpu="16", memory="64Gi"),
)
"""Given four one-core pods, these fit two without waste, all on two nodes, and all on one node."""


async def first_call(cluster: NodesWorld, pods: int = 4) -> str:
    cluster.add_pods(pods)
    await cluster.settle(15)
    return cluster.provider.calls[0]


def set_priorities(cluster: NodesWorld, **data: str) -> None:
    metadata = {"name": priority.PRIORITY_CONFIG_MAP, "namespace": "kube-system"}
    cluster.api.put("configmaps", {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})


@pytest.mark.parametrize(
    ("names", "call"),
    [
        ("least-waste", "increase tight 2"),
        ("least-nodes", "increase large 1"),
        ("most-pods,least-waste", "increase middle 2"),
        ("most-pods,least-nodes", "increase large 1"),
    ],
)
@scene(run)
async def test_each_expander_hands_its_best_to_the_next(cluster: NodesWorld, *, names: str, call: str) -> None:
    cluster.start(*GROUPS, expander=tuple(names.split(",")))
    assert await first_call(cluster) == call


@scene(virtual_time)
async def test_random_expander_can_choose_any_group() -> None:
    options = [ExpansionOption(item, item.template, 1, ()) for item in GROUPS]
    taken = {
        (await expanders.choose_option(options, ["random"], {}, SeededRng(seed))).group.name for seed in range(30)
    }
    assert taken == {"tight", "middle", "large"}


@scene(run)
async def test_priority_expander_picks_the_highest_and_reloads_its_configmap(cluster: NodesWorld) -> None:
    set_priorities(cluster, priorities="9: [.*]\r\n50:\r\n  - ^tig\r\n'10': [idd]\r\n")
    cluster.start(*GROUPS, expander=("priority",))
    cluster.add_pods(4)
    await cluster.settle(60)
    assert cluster.provider.calls == ["increase tight 2", "increase middle 1"]
    set_priorities(cluster, priorities="1: [large]")
    cluster.add_pods(1, first=4)
    await cluster.settle(15)
    assert cluster.provider.calls[2:] == ["increase large 1"]
    said = "Priority expander: node group middle has no priority, and comes last"
    assert cluster.events("PriorityConfigMapNotMatchedGroup") == [said]


@pytest.mark.parametrize(
    ("data", "reason", "said"),
    [
        (None, "Invalid", "not found"),
        ({}, "Invalid", "`priorities` must map numbers to lists"),
        ({"priorities": "10: ["}, "Invalid", "`priorities` is not valid YAML"),
        ({"priorities": "high: [large]"}, "Invalid", "priority 'high' is not an integer"),
        ({"priorities": "10: large"}, "Invalid", "priority 10 must have a list"),
        ({"priorities": "10: ['*large']"}, "Invalid", "'*large' of priority 10 is not a valid regular expression"),
        ({"priorities": "10: [other]"}, "NoGroupMatched", "none of the node groups that could grow has a priority"),
    ],
)
@scene(run)
async def test_without_priorities_the_next_expander_decides(
    cluster: NodesWorld, *, data: Any, reason: str, said: str
) -> None:
    if data is not None:
        set_priorities(cluster, **data)
    cluster.start(*GROUPS, expander=("priority", "least-nodes"))
    assert await first_call(cluster) == "increase large 1"
    (event,) = cluster.events(f"PriorityConfigMap{reason}")
    assert said in event


def group_with_price(name: str, rate: str) -> NodeGroup:
    return group(name, labels={"rate": rate})


@pytest.mark.parametrize("over_the_wire", [False, True])
@scene(run)
async def test_price_expander_picks_the_cheapest_group(cluster: NodesWorld, *, over_the_wire: bool) -> None:
    cluster.provider = PricedProvider(
        cluster.machines,
        [group_with_price("usual", "1"), group_with_price("spot", "0.3"), group_with_price("odd", "-1")],
    )
    provider = await connect_provider(cluster, cluster.provider) if over_the_wire else cluster.provider
    cluster.start_with_provider(provider, expander=("price",))
    assert await first_call(cluster) == "increase spot 2"
    assert cluster.events("PriceUnknown") == [
        "Price expander: group odd has no price, and comes last: -2.0 is not a valid price"
    ]


@scene(run)
async def test_without_prices_the_next_expander_decides(cluster: NodesWorld) -> None:
    provider = await connect_provider(cluster, PricedProvider(cluster.machines, GROUPS), PricingPodPrice=None)
    cluster.start_with_provider(provider, expander=("price", "least-nodes"))
    assert await first_call(cluster) == "increase large 1"
    (said,) = cluster.events("PriceUnknown")
    assert said.startswith("Price expander skipped: pods have no price: PricingPodPrice: ")


@pytest.mark.parametrize(
    ("made", "nodes", "cluster_nodes", "expected"),
    [
        (group(cpu="1"), 1, 2, 1),
        (group(cpu="1"), 1, 3, 2),
        (group(cpu="8"), 1, 6, 4),
        (group(cpu="8"), 1, 201, 4),
        (group(cpu="8"), 16, 6, 1.715),
        (gpu_group("gpu"), 1, 6, 1000),
    ],
)
def test_price_expander_unfitness_depends_on_cluster_size(
    made: NodeGroup, nodes: int, cluster_nodes: int, expected: float
) -> None:
    option = ExpansionOption(made, made.template, nodes, ())
    assert price.node_size_penalty(option, cluster_nodes) == pytest.approx(expected, abs=0.001)
