"""Tests for balancing scale-ups across similar node groups."""

from typing import Any

import pytest

from argosy.control_plane.autoscaler.node_config import NodeAutoscalerConfig
from argosy.control_plane.autoscaler.nodes.provider import NodeGroup
from argosy.control_plane.autoscaler.nodes.up.balancing import NodeShape, are_shapes_similar, distribute_nodes
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, group, node, pod, run

ZONE = "topology.kubernetes.io/zone"


def zone(name: str, **more: Any) -> NodeGroup:
    return group(name, labels={ZONE: name, "kind": "worker"}, **more)


def targets(cluster: NodesWorld) -> list[int]:
    return [item.target_size for item in cluster.provider.groups_by_name.values()]


@pytest.mark.parametrize(
    ("other", "flags", "expected"),
    [
        ({"labels": {ZONE: "b", "argosy.dev/node-group": "b"}}, {}, True),
        ({"memory": "4050Mi"}, {}, True),
        ({"memory": "4000Mi"}, {}, False),
        ({"memory": "4000Mi"}, {"memory_difference_ratio": 0.03}, True),
        ({"cpu": "1999m"}, {}, False),
        ({"gpus": "1"}, {}, False),
        ({"gpus": "0"}, {}, True),
        ({"labels": {"team": "a"}}, {}, False),
        ({"labels": {"team": "a"}}, {"balancing_ignore_label": ("team",)}, True),
        ({"labels": {"eks.amazonaws.com/nodegroup": "a"}}, {}, False),
        ({"labels": {"eks.amazonaws.com/nodegroup": "a"}}, {"cloud_provider": "aws"}, True),
        ({}, {"balancing_label": ("team",)}, False),
    ],
)
def test_node_group_similarity(other: dict[str, Any], flags: dict[str, Any], expected: bool) -> None:
    one, two = NodeShape.from_node(node("one"), []), NodeShape.from_node(node("two", **other), [])
    assert (
        are_shapes_similar(one, two, NodeAutoscalerConfig(**flags))
        is are_shapes_similar(two, one, NodeAutoscalerConfig(**flags))
        is expected
    )


def test_groups_with_different_daemonset_overhead_are_not_similar() -> None:
    assert not are_shapes_similar(
        NodeShape.from_node(node("a"), [pod("agent", cpu="200m")]),
        NodeShape.from_node(node("b"), []),
        NodeAutoscalerConfig(),
    )


def test_the_smallest_groups_fill_up_first() -> None:
    groups = [group("a", most=9, target=4), group("b", most=2, target=0), group("c", most=9, target=1)]
    assert distribute_nodes(groups, 7) == {"b": 2, "c": 4, "a": 1}
    assert sum(distribute_nodes(groups, 99).values()) == 15


@scene(run)
async def test_new_nodes_are_spread_over_zones_beyond_one_groups_maximum(cluster: NodesWorld) -> None:
    cluster.start(zone("a", most=3), zone("b", most=3), zone("c", most=1), balance_similar_node_groups=True)
    cluster.add_pods(10)
    await cluster.settle(11)
    assert targets(cluster) == [2, 2, 1]
    assert all(part in cluster.events("TriggeredScaleUp")[0] for part in ("{a 0->2 (max: 3)}", "{c 0->1 (max: 1)}"))
    await cluster.settle(120)
    assert len(cluster.nodes()) == 5 and "" not in cluster.pod_placements().values()


@scene(run)
async def test_without_balancing_one_group_gets_all_new_nodes(cluster: NodesWorld) -> None:
    cluster.start(zone("a"), zone("b"))
    cluster.add_pods(8)
    await cluster.settle(60)
    assert sorted(targets(cluster)) == [0, 4]


@scene(run)
async def test_balancing_skips_groups_where_the_pods_cannot_run(cluster: NodesWorld) -> None:
    cluster.start(zone("a"), zone("b"), balance_similar_node_groups=True)
    cluster.add_pods(4, nodeSelector={ZONE: "b"})
    await cluster.settle(60)
    assert targets(cluster) == [0, 2]


@scene(run)
async def test_groups_balanced_by_label_respect_cores_total(cluster: NodesWorld) -> None:
    flags = {"balancing_label": ("kind",), "cores_total": (0, 10), "expander": ("least-waste",)}
    cluster.start(zone("small"), zone("large", cpu="5", memory="64Gi"), balance_similar_node_groups=True, **flags)
    cluster.add_pods(8)
    await cluster.settle(60)
    assert targets(cluster) == [2, 1]
