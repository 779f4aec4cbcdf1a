"""Tests for cluster-wide limits on nodes and their resources."""

from typing import Any

import pytest

from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, gpu_group, group, node, run

FULL = [{"key": "full", "effect": "NoSchedule"}]


@pytest.mark.parametrize(
    ("flags", "said"),
    [
        ({"cores_total": (0, 7)}, "max cluster cpu limit reached"),
        ({"memory_total": (0, 12)}, "max cluster memory limit reached"),
        ({"max_nodes_total": 3}, "max total nodes in cluster reached"),
    ],
)
@scene(run)
async def test_totals_include_ungrouped_and_upcoming_nodes(cluster: NodesWorld, *, flags: Any, said: str) -> None:
    cluster.api.put("nodes", node("fixed", taints=FULL))
    cluster.start(group("small"), **flags)
    cluster.add_pods(9)
    await cluster.settle(120)
    assert cluster.provider.calls == ["increase small 2"]
    assert set(cluster.events("NotTriggerScaleUp")) == {f"pod didn't trigger scale-up: 1 {said}"}


@scene(run)
async def test_gpus_are_limited_by_their_type(cluster: NodesWorld) -> None:
    cluster.start(gpu_group("rare", "h100"), gpu_group("usual", "l4"), gpu_total=(("h100", (0, 3)),))
    cluster.add_pods(3, gpus="2", nodeSelector={"accelerator": "h100"})
    cluster.add_pods(3, first=3, gpus="2", nodeSelector={"accelerator": "l4"})
    await cluster.settle(120)
    assert sorted(cluster.provider.calls) == ["increase rare 1", "increase usual 3"]
    assert "1 max cluster h100 limit reached" in cluster.events("NotTriggerScaleUp")[-1]


@scene(run)
async def test_groups_are_brought_to_their_minimum_within_the_limit(cluster: NodesWorld) -> None:
    cluster.start(group("a", least=2), group("b", least=2), enforce_node_group_min_size=True, cores_total=(0, 6))
    await cluster.settle(120)
    assert cluster.provider.calls == ["increase a 2", "increase b 1"]


@scene(run)
async def test_the_cluster_does_not_shrink_below_its_minimum(cluster: NodesWorld) -> None:
    cluster.start(group("small"), cores_total=(3, 100))
    cluster.add_pods(8)
    await cluster.settle(60)
    cluster.remove_pods()
    await cluster.settle(1500)
    assert len(cluster.nodes()) == 2
    assert "the cluster is at its minimum of cpu" in cluster.status()
