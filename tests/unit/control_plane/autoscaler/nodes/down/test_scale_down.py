"""Tests for finding unneeded nodes."""

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.node_config import NodeAutoscalerConfig
from argosy.control_plane.autoscaler.nodes.cluster_state import GroupState
from argosy.control_plane.autoscaler.nodes.down import scale_down
from argosy.control_plane.autoscaler.nodes.down.drain import PdbTracker
from argosy.control_plane.autoscaler.nodes.simulation import ClusterSimulation
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from tests.unit.control_plane.autoscaler.nodes_world import NOW, SETTINGS, group, make_pdb, node, pod


def evaluate_scale_down(
    nodes: list[JsonObject], pods: dict[str, list[JsonObject]], *budgets: JsonObject, least: int = 0
) -> scale_down.ScaleDownPlan:
    state = GroupState(group("small", least, 9, len(nodes)), ready=nodes)
    placed = [
        (PodInfo.from_pod({**item, "spec": {**item["spec"], "nodeName": name}}), name)
        for name, items in pods.items()
        for item in items
    ]
    simulation = ClusterSimulation(nodes, placed)
    pods_on = {name: [info.pod for info, there in placed if there == name] for name in pods}
    return scale_down.find_unneeded_nodes(
        {"small": state}, pods_on, PdbTracker(budgets), lambda: simulation, SETTINGS, NOW
    )


def test_utilization_is_the_larger_of_cpu_and_memory() -> None:
    used = [pod("a", cpu="500m", memory="3Gi"), pod("b", cpu="500m", memory="128Mi", owner="DaemonSet")]
    assert scale_down.compute_utilization(node("n"), used, SETTINGS) == pytest.approx(3.125 / 4)
    assert scale_down.compute_utilization(node("n"), used[1:], SETTINGS) == pytest.approx(0.25)
    assert (
        scale_down.compute_utilization(node("n"), used[1:], NodeAutoscalerConfig(ignore_daemonsets_utilization=True))
        == 0
    )


def test_two_nodes_are_not_both_removed_by_moving_pods_to_each_other() -> None:
    nodes = [node("a", cpu="1"), node("b", cpu="1")]
    verdict = evaluate_scale_down(nodes, {"a": [pod("p", cpu="400m")], "b": [pod("q", cpu="400m")]})
    assert len(verdict.unneeded) == 1
    assert len(verdict.unremovable) == 1


def test_a_node_whose_pods_fit_nowhere_stays() -> None:
    nodes = [node("a", labels={"disk": "ssd"}), node("b")]
    verdict = evaluate_scale_down(nodes, {"a": [pod("p", cpu="100m", nodeSelector={"disk": "ssd"})]})
    assert verdict.unremovable["a"] == "pod default/p fits on no other node"
    assert list(verdict.unneeded) == ["b"]


def test_annotated_and_busy_nodes_stay() -> None:
    nodes = [node("a", annotations={"cluster-autoscaler.kubernetes.io/scale-down-disabled": "true"}), node("b")]
    verdict = evaluate_scale_down(nodes, {"b": [pod("p", cpu="1")]})
    assert verdict.unneeded == {}
    assert verdict.unremovable == {
        "a": "scale-down is disabled by its annotation",
        "b": "utilization 0.50",
    }


def test_pdb_allowance_is_not_spent_twice() -> None:
    nodes = [node("a"), node("b"), node("c", cpu="8")]
    pods = {"a": [pod("p", cpu="100m")], "b": [pod("q", cpu="100m")], "c": [pod("r", cpu="5")]}
    verdict = evaluate_scale_down(nodes, pods, make_pdb(1))
    assert list(verdict.unneeded) == ["a"]
    assert verdict.unremovable["b"] == "NotEnoughPdb: default/q"


def test_ignored_mirror_pods_are_subtracted_from_node_capacity() -> None:
    used = [pod("a", cpu="500m"), pod("b", cpu="1", annotations={"kubernetes.io/config.mirror": "x"})]
    assert scale_down.compute_utilization(node("n"), used, SETTINGS) == 0.75
    assert (
        scale_down.compute_utilization(node("n"), used, NodeAutoscalerConfig(ignore_mirror_pods_utilization=True))
        == 0.5
    )


def test_nodes_of_a_group_at_its_minimum_size_are_not_unneeded() -> None:
    """They would be tainted as deletion candidates forever, and the scheduler would crowd pods on the others."""
    nodes = [node("a"), node("b")]
    assert list(evaluate_scale_down(nodes, {}, least=1).unneeded) == ["a", "b"]
    plan = evaluate_scale_down(nodes, {}, least=2)
    assert not plan.unneeded
    assert plan.unremovable == dict.fromkeys("ab", "its group is at its minimum size")
