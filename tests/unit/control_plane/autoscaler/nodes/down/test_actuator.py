"""Tests for how flags and annotations affect node removal."""

from typing import Any

import pytest

from argosy._kube.objects import meta
from argosy.control_plane.autoscaler.nodes.down.drain import DAEMONSET_POD_ANNOTATION
from argosy.control_plane.autoscaler.nodes.down.removal import DELAY_DELETION_PREFIX
from argosy.control_plane.autoscaler.nodes.taints import CORDONED_WITH_ANNOTATION, TO_BE_DELETED_TAINT
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, gpu_group, group, run

FAST_SCALE_DOWN = {"scale_down_unneeded_time": 20, "scale_down_delay_after_add": 0}


async def start_with_one_node(cluster: NodesWorld, **flags: Any) -> None:
    cluster.start(group("small"), **FAST_SCALE_DOWN, **flags)
    cluster.add_pods(1)
    await cluster.settle(60)


@pytest.mark.parametrize("is_taken_off", [True, False])
@scene(run)
async def test_delay_deletion_annotation_postpones_node_removal(cluster: NodesWorld, *, is_taken_off: bool) -> None:
    await start_with_one_node(cluster)
    cluster.api.change("nodes", "small-1", {"metadata": {"annotations": {f"{DELAY_DELETION_PREFIX}logs": ""}}})
    cluster.remove_pods()
    await cluster.settle(100)
    assert TO_BE_DELETED_TAINT in cluster.taints("small-1")
    assert cluster.api.one("nodes", "small-1")["spec"]["unschedulable"]
    if is_taken_off:
        cluster.api.change("nodes", "small-1", {"metadata": {"annotations": {f"{DELAY_DELETION_PREFIX}logs": None}}})
    await cluster.settle(10 if is_taken_off else 70)
    assert cluster.nodes() == []


@pytest.mark.parametrize("was_cordoned", [True, False])
@scene(run)
async def test_failed_scale_down_restores_the_previous_cordon_state(
    cluster: NodesWorld, *, was_cordoned: bool
) -> None:
    await start_with_one_node(cluster)
    cluster.api.change("nodes", "small-1", {"spec": {"unschedulable": was_cordoned}})
    cluster.provider.faults.rejects_deletion = True
    cluster.remove_pods()
    await cluster.settle(100)
    assert cluster.events("ScaleDownFailed")
    node = cluster.api.one("nodes", "small-1")
    assert node["spec"].get("unschedulable", False) is was_cordoned
    assert CORDONED_WITH_ANNOTATION not in meta.annotations(node)


@scene(run)
async def test_pod_annotated_as_daemonset_pod_does_not_block_scale_down(cluster: NodesWorld) -> None:
    await start_with_one_node(cluster)
    cluster.remove_pods()
    cluster.add_pods(
        1, first=1, cpu="100m", owner="", nodeName="small-1", annotations={DAEMONSET_POD_ANNOTATION: "true"}
    )
    await cluster.settle(60)
    assert cluster.nodes() == []


@pytest.mark.parametrize(("is_local", "left"), [(True, ["new-2"]), (False, ["new-2", "old-1"])])
@scene(run)
async def test_scale_down_delay_after_add_is_global_or_per_group(
    cluster: NodesWorld, *, is_local: bool, left: list[str]
) -> None:
    groups = [group(name, labels={"pool": name}) for name in ("old", "new")]
    cluster.start(*groups, scale_down_unneeded_time=20, scale_down_delay_type_local=is_local)
    cluster.add_pods(1, nodeSelector={"pool": "old"})
    await cluster.settle(700)
    cluster.remove_pods()
    cluster.add_pods(1, first=1, nodeSelector={"pool": "new"})
    await cluster.settle(100)
    assert cluster.nodes() == left


@scene(run)
async def test_gpu_node_utilization_counts_only_gpus(cluster: NodesWorld) -> None:
    cluster.start(gpu_group("gpu"), **FAST_SCALE_DOWN)
    cluster.add_pods(1, cpu="10m", gpus="1")
    await cluster.settle(120)
    assert "gpu-1: GPU utilization 0.50" in cluster.status()


@scene(run)
async def test_a_new_node_stays_for_pods_that_the_scheduler_has_not_tried_again(cluster: NodesWorld) -> None:
    cluster.start(group("small"), **FAST_SCALE_DOWN)
    cluster.add_pods(3, cpu="600m")
    await cluster.settle(15)
    cluster.schedule_once = lambda: None
    await cluster.settle(120)
    assert cluster.provider.calls == ["increase small 1"]
    assert cluster.nodes() == ["small-1"]
