"""Tests for taints that mark nodes as starting up or temporarily unavailable."""

from typing import Any

import pytest

from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, gpu_group, group, node, run


@pytest.mark.parametrize(
    ("key", "flags"),
    [
        ("startup-taint.cluster-autoscaler.kubernetes.io/driver", {}),
        ("ignore-taint.cluster-autoscaler.kubernetes.io/driver", {}),
        ("node.cilium.io/agent-not-ready", {"startup_taint": ("node.cilium.io/agent-not-ready",)}),
        ("node.cilium.io/agent-not-ready", {"ignore_taint": ("node.cilium.io/agent-not-ready",)}),
        ("node.cilium.io/agent-not-ready", {"startup_taint_prefix": ("node.cilium.io/",)}),
    ],
)
@scene(run)
async def test_a_node_with_a_startup_taint_is_waited_for(cluster: NodesWorld, *, key: str, flags: Any) -> None:
    tainted = group("small", taints=[{"key": key, "effect": "NoSchedule"}])
    cluster.start(tainted, scale_down_unneeded_time=3, scale_down_delay_after_add=3, **flags)
    cluster.add_pods(1)
    await cluster.settle(120)
    assert (cluster.nodes(), cluster.pod_placements()) == (["small-1"], {"web-0": ""})
    cluster.api.change("nodes", "small-1", {"spec": {"taints": None}})
    await cluster.settle(20)
    assert cluster.pod_placements() == {"web-0": "small-1"}
    assert cluster.provider.calls == ["increase small 1"]


@pytest.mark.parametrize(
    ("key", "flags", "nodes"),
    [
        ("status-taint.cluster-autoscaler.kubernetes.io/repair", {}, 2),
        ("repair", {"status_taint": ("repair",)}, 2),
        ("repair", {}, 1),
    ],
)
@scene(run)
async def test_status_taints_are_left_out_of_the_node_template(
    cluster: NodesWorld, *, key: str, flags: Any, nodes: int
) -> None:
    cluster.start(group("small"), **flags)
    cluster.add_pods(1)
    await cluster.settle(60)
    cluster.api.change("nodes", "small-1", {"spec": {"taints": [{"key": key, "effect": "NoSchedule"}]}})
    cluster.add_pods(1, first=1)
    await cluster.settle(60)
    assert len(cluster.nodes()) == nodes


@scene(run)
async def test_a_node_whose_gpus_have_no_driver_yet_is_waited_for(cluster: NodesWorld) -> None:
    cluster.machines.real = node("real", labels={"accelerator": "l4"})
    cluster.start(gpu_group("gpu"), scale_down_unneeded_time=3, scale_down_delay_after_add=3)
    cluster.add_pods(1, gpus="1")
    await cluster.settle(120)
    assert cluster.provider.calls == ["increase gpu 1"]
    assert cluster.events("NotTriggerScaleUp") == []
