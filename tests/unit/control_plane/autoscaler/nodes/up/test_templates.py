"""Tests for choosing the Node that stands for a group's future nodes."""

import pytest

from argosy.control_plane.autoscaler.nodes.cluster_state import GroupState
from argosy.control_plane.autoscaler.nodes.up.templates import TemplateChooser
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import SETTINGS, NodesWorld, group, node, run

GPU = "nvidia.com/gpu"
TYPE = "node.kubernetes.io/instance-type"
REPAIR = {"key": "repair", "effect": "NoSchedule"}


def choose(chooser: TemplateChooser, *ready: dict, cpu: str = "2") -> str:
    return chooser.choose({"g": GroupState(group("g", cpu=cpu), ready=list(ready))})["g"]["metadata"]["name"]


def test_a_departed_node_is_the_template_until_the_group_changes() -> None:
    chooser = TemplateChooser(SETTINGS)
    assert choose(chooser, node("a")) == choose(chooser) == "a"
    assert choose(chooser, cpu="8") == "template-g"


def test_a_node_that_outlives_a_change_is_not_remembered() -> None:
    chooser = TemplateChooser(SETTINGS)
    assert choose(chooser, node("a")) == choose(chooser, node("a"), cpu="8") == "a"
    assert choose(chooser, cpu="8") == "template-g"


def test_a_node_under_maintenance_is_avoided() -> None:
    chooser = TemplateChooser(SETTINGS)
    tainted = node("a", taints=[{"key": "maintenance", "effect": "NoSchedule"}])
    assert choose(chooser, tainted, node("b")) == "b"
    assert choose(chooser, tainted) == "a"
    cordoned = {**tainted, "spec": {**tainted["spec"], "unschedulable": True}}
    assert chooser.choose({"g": GroupState(group("g"), ready=[cordoned])})["g"]["spec"]["taints"] == []


def last_template(*scans: list[dict], **declared: object) -> dict:
    """Return the template after scans that found these ready nodes."""
    chooser = TemplateChooser(SETTINGS)
    return [chooser.choose({"g": GroupState(group("g", **declared), ready=ready)}) for ready in scans][-1]["g"]


def born(day: int, **more: object) -> dict:
    made = node(f"day-{day}", **more)
    made["metadata"]["creationTimestamp"] = f"2026-01-0{day}T00:00:00Z"
    return made


@pytest.mark.parametrize(
    ("declared", "scans", "gpus"),
    [
        ({"gpus": "2"}, [[born(1)]], "2"),
        ({"gpus": "2"}, [[born(1)], []], "2"),
        ({"gpus": "2"}, [[born(1, gpus="0")], []], "2"),
        ({"gpus": "2"}, [[born(1, gpus="1")], []], "2"),
        ({"gpus": "2"}, [[born(1, gpus="8")], []], "8"),
        ({"gpus": "2"}, [[born(1), born(2)]], None),
        ({"gpus": "2"}, [[born(1), born(2)], []], "2"),
        ({"gpus": "2"}, [[born(1), born(2), born(3, gpus="2")]], "2"),
        ({}, [[born(1, gpus="2")], [born(1, gpus="0")], []], "2"),
        ({}, [[born(1, gpus="2"), born(2)]], "2"),
        ({}, [[born(1, gpus="2")], [born(1, gpus="2"), born(2), born(3)], []], None),
    ],
)
def test_devices_are_missing_only_while_two_new_nodes_lack_them(
    declared: dict, scans: list, gpus: str | None
) -> None:
    assert last_template(*scans, **declared)["status"]["allocatable"].get(GPU) == gpus


def test_a_gpu_that_is_offered_in_parts_is_not_missing() -> None:
    parted = node("a")
    parted["status"]["allocatable"]["nvidia.com/mig-1g.5gb"] = "7"
    assert GPU not in last_template([parted], gpus="1")["status"]["allocatable"]


@pytest.mark.parametrize(
    ("scans", "is_tainted"),
    [
        ([[], [born(1)], [born(1, taints=[REPAIR])]], True),
        ([[], [born(1)], [born(1, taints=[REPAIR])], []], False),
        ([[], [born(1), born(2)], [born(1, taints=[REPAIR]), born(2, taints=[REPAIR])]], True),
        ([[], [born(1), born(2)], [born(1, taints=[REPAIR]), born(2, taints=[REPAIR])], []], False),
        ([[], [born(1, taints=[REPAIR])], []], True),
        ([[born(1, taints=[REPAIR])], []], False),
    ],
)
def test_an_empty_group_has_only_the_taints_that_a_node_was_seen_to_join_with(scans: list, is_tainted: bool) -> None:
    assert last_template(*scans)["spec"]["taints"] == [REPAIR] * is_tainted


def test_a_declared_label_that_was_taken_from_a_node_is_kept() -> None:
    scans = [born(1, labels={"pool": "a"})], [born(1, labels={"pool": "quarantine"})], []
    assert last_template(*scans, labels={"pool": "a"})["metadata"]["labels"]["pool"] == "a"
    assert "pool" not in last_template([born(1)], [], labels={"pool": "a"})["metadata"]["labels"]


def test_a_label_of_one_old_node_is_not_expected_once_a_newer_node_lacks_it() -> None:
    assert "special" not in last_template([born(1, labels={"special": "yes"}), born(2)])["metadata"]["labels"]


def test_a_departed_node_of_a_fallback_type_does_not_shrink_the_group() -> None:
    small = born(1, cpu="2", labels={TYPE: "small", "script": "yes"})
    found = last_template([small], [], cpu="8", labels={TYPE: "large"})
    assert (found["status"]["allocatable"]["cpu"], found["metadata"]["labels"]["script"]) == ("8", "yes")


def test_a_node_from_before_a_change_takes_the_new_size() -> None:
    chooser = TemplateChooser(SETTINGS)
    for cpu in ("2", "8"):
        found = chooser.choose({"g": GroupState(group("g", cpu=cpu), ready=[node("a")])})["g"]
        assert found["status"]["allocatable"]["cpu"] == cpu


@scene(run)
async def test_an_unlabelled_node_gets_its_startup_time_for_its_driver_and_is_then_replaced(
    cluster: NodesWorld,
) -> None:
    cluster.machines.real = node("real")
    cluster.start(group("gpu", gpus="1"), max_node_startup_time=200, scale_down_unneeded_time=3)
    cluster.add_pods(1, gpus="1")
    await cluster.settle(180)
    assert (cluster.provider.calls, cluster.events("NotTriggerScaleUp")) == (["increase gpu 1"], [])
    cluster.machines.real = None
    await cluster.settle(1000)
    assert cluster.nodes() == [cluster.pod_placements()["web-0"]]


@scene(run)
async def test_a_group_whose_gpus_nobody_needs_scales_without_their_driver(cluster: NodesWorld) -> None:
    cluster.machines.real = node("real")
    cluster.start(group("gpu", gpus="1"))
    for number in range(2):
        cluster.add_pods(1, first=number, cpu="2")
        await cluster.settle(100)
        assert all(cluster.pod_placements().values())
