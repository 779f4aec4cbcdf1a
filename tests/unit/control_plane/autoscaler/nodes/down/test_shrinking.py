"""Tests for how flags and annotations affect node removal."""

from typing import Any

import pytest

from argosy.control_plane.autoscaler.nodes.down.drain import LIKE_A_DAEMON
from argosy.control_plane.autoscaler.nodes.down.removal import DELAY_DELETION
from argosy.control_plane.autoscaler.nodes.taints import CORDONED_WITH, TO_BE_DELETED
from argosy.objects import meta
from tests.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, gpu_group, group, run

SOON = {"scale_down_unneeded_time": 20, "scale_down_delay_after_add": 0}


async def one_node(cluster: NodesWorld, **flags: Any) -> None:
    cluster.begin(group("small"), **SOON, **flags)
    cluster.pods(1)
    await cluster.settle(60)


@pytest.mark.parametrize("is_taken_off", [True, False])
@scene(run)
async def test_delay_deletion_annotation_postpones_node_removal(cluster: NodesWorld, *, is_taken_off: bool) -> None:
    await one_node(cluster)
    cluster.api.change("nodes", "small-1", {"metadata": {"annotations": {f"{DELAY_DELETION}logs": ""}}})
    cluster.remove_pods()
    await cluster.settle(100)
    assert TO_BE_DELETED in cluster.taints("small-1")
    assert cluster.api.one("nodes", "small-1")["spec"]["unschedulable"]
    if is_taken_off:
        cluster.api.change("nodes", "small-1", {"metadata": {"annotations": {f"{DELAY_DELETION}logs": None}}})
    await cluster.settle(10 if is_taken_off else 70)
    assert cluster.nodes() == []


@pytest.mark.parametrize("was_cordoned", [True, False])
@scene(run)
async def test_failed_scale_down_restores_the_previous_cordon_state(
    cluster: NodesWorld, *, was_cordoned: bool
) -> None:
    await one_node(cluster)
    cluster.api.change("nodes", "small-1", {"spec": {"unschedulable": was_cordoned}})
    cluster.provider.faults.keeps = True
    cluster.remove_pods()
    await cluster.settle(100)
    assert cluster.events("ScaleDownFailed")
    node = cluster.api.one("nodes", "small-1")
    assert node["spec"].get("unschedulable", False) is was_cordoned
    assert CORDONED_WITH not in meta.annotations(node)


@scene(run)
async def test_pod_annotated_as_daemonset_pod_does_not_block_scale_down(cluster: NodesWorld) -> None:
    await one_node(cluster)
    cluster.remove_pods()
    cluster.pods(1, first=1, cpu="100m", owner="", nodeName="small-1", annotations={LIKE_A_DAEMON: "true"})
    await cluster.settle(60)
    assert cluster.nodes() == []


@pytest.mark.parametrize(("is_local", "left"), [(True, ["new-2"]), (False, ["new-2", "old-1"])])
@scene(run)
async def test_scale_down_delay_after_add_is_global_or_per_group(
    cluster: NodesWorld, *, is_local: bool, left: list[str]
) -> None:
    groups = [group(name, labels={"pool": name}) for name in ("old", "new")]
    cluster.begin(*groups, scale_down_unneeded_time=20, scale_down_delay_type_local=is_local)
    cluster.pods(1, nodeSelector={"pool": "old"})
    await cluster.settle(700)
    cluster.remove_pods()
    cluster.pods(1, first=1, nodeSelector={"pool": "new"})
    await cluster.settle(100)
    assert cluster.nodes() == left


@scene(run)
async def test_gpu_node_utilization_counts_only_gpus(cluster: NodesWorld) -> None:
    cluster.begin(gpu_group("gpu"), **SOON)
    cluster.pods(1, cpu="10m", gpus="1")
    await cluster.settle(120)
    assert "gpu-1: GPU utilization 0.50" in cluster.status()


@scene(run)
async def test_a_new_node_stays_for_pods_that_the_scheduler_has_not_tried_again(cluster: NodesWorld) -> None:
    cluster.begin(group("small"), **SOON)
    cluster.pods(3, cpu="600m")
    await cluster.settle(15)
    cluster.schedule_once = lambda: None
    await cluster.settle(120)
    assert cluster.provider.calls == ["increase small 1"]
    assert cluster.nodes() == ["small-1"]
