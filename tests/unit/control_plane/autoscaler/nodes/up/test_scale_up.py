"""Tests for which pods trigger a scale-up, and of which node group."""

from typing import Any

import pytest

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.node_config import NodeAutoscalerConfig
from argosy.control_plane.autoscaler.nodes.provider import NodeGroup
from argosy.control_plane.autoscaler.nodes.simulation import ClusterSimulation, build_daemon_pods, node_from_template
from argosy.control_plane.autoscaler.nodes.up import scale_up
from argosy.control_plane.autoscaler.nodes.up.scale_up import ScaleUpCandidate, ScaleUpPlan
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from tests.unit.control_plane.autoscaler.nodes_world import NOW, SETTINGS, group, node, pod


def plan_scale_up(pods: list[JsonObject], *groups: NodeGroup, **more: Any) -> ScaleUpPlan:
    candidates = [ScaleUpCandidate(item, item.template, more.get("room", 100)) for item in groups]
    infos, simulation = [PodInfo.from_pod(item) for item in pods], more.get("simulation") or ClusterSimulation([], [])
    return scale_up.plan_scale_up(
        infos, candidates, more.get("refusals", []), more.get("daemon_sets", []), simulation, SETTINGS
    )


def only_option(plan: ScaleUpPlan) -> tuple[str, int]:
    (option,) = plan.options
    return option.group.name, option.node_count


def test_binpacking_fills_nodes() -> None:
    pods = [pod(f"p-{number}", cpu="600m") for number in range(7)]
    assert only_option(plan_scale_up(pods, group("small", most=9))) == ("small", 3)


def test_scale_up_is_capped_by_group_maximum_and_cluster_headroom() -> None:
    pods = [pod(f"p-{number}", cpu="2") for number in range(7)]
    assert only_option(plan_scale_up(pods, group("small", most=5, target=2))) == ("small", 3)
    assert only_option(plan_scale_up(pods, group("small", most=5), room=2)) == ("small", 2)
    assert plan_scale_up(pods, group("small", most=5), room=0).options == []


def test_selectors_taints_and_affinity_decide() -> None:
    ssd = group("ssd", labels={"disk": "ssd"})
    plain, tainted = group("plain"), group("gpu", taints=[{"key": "gpu", "value": "", "effect": "NoSchedule"}])
    assert only_option(plan_scale_up([pod("a", nodeSelector={"disk": "ssd"})], plain, ssd, tainted)) == ("ssd", 1)
    tolerant = pod("b", tolerations=[{"operator": "Exists"}], nodeSelector={})
    assert plan_scale_up([tolerant], tainted).options
    assert plan_scale_up([pod("c")], tainted).options == []
    term = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": "kubernetes.io/hostname"}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    pods = [pod(f"p-{number}", cpu="100m", affinity=apart) for number in range(3)]
    assert only_option(plan_scale_up(pods, plain)) == ("plain", 3)


def test_hostname_topology_spread_needs_one_node_per_pod() -> None:
    constraint = {
        "maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "web"}}, "minDomains": 3,
    }  # fmt: skip
    pods = [pod(f"p-{number}", cpu="100m", topologySpreadConstraints=[constraint]) for number in range(3)]
    assert only_option(plan_scale_up(pods, group("small"))) == ("small", 3)


def test_daemon_sets_take_their_part_of_a_new_node() -> None:
    template = {"metadata": {"labels": {"app": "agent"}}, "spec": pod("x", cpu="500m")["spec"]}
    daemon_set = {"metadata": {"name": "agent", "namespace": "default", "uid": "d"}, "spec": {"template": template}}
    elsewhere = meta.copy_object(daemon_set)
    elsewhere["spec"]["template"]["spec"]["nodeSelector"] = {"disk": "ssd"}
    assert len(build_daemon_pods(node("n"), [daemon_set, elsewhere])) == 1
    assert only_option(plan_scale_up([pod("a", cpu="2")], group("small"))) == ("small", 1)
    plan = plan_scale_up([pod("a", cpu="2")], group("small"), daemon_sets=[daemon_set])
    assert plan.options == []
    assert plan.format_reasons("uid-a") == "1 Insufficient cpu"


def test_no_scale_up_message_counts_groups_per_reason() -> None:
    plan = plan_scale_up(
        [pod("a", cpu="50")], group("one"), group("two"), refusals=[scale_up.BACKOFF_REASON, scale_up.MAX_SIZE_REASON]
    )
    said = "2 Insufficient cpu, 1 in backoff after failed scale-up, 1 max node group size reached"
    assert sorted(plan.format_reasons("uid-a").split(", ")) == sorted(said.split(", "))


def test_pods_that_fit_on_upcoming_nodes_trigger_no_scale_up() -> None:
    simulation = ClusterSimulation([node_from_template(node("t"), "upcoming")], [])
    pods = [PodInfo.from_pod(pod(f"p-{number}", owner="")) for number in range(3)]
    assert [info.key for info in scale_up.find_unplaced_pods(pods, simulation)] == ["default/p-2"]


def test_a_plan_leaves_the_simulation_as_it_was() -> None:
    simulation = ClusterSimulation([node("a")], [])
    infos = [PodInfo.from_pod(pod("p", cpu="2"))]
    plan_scale_up([infos[0].pod], group("small"), simulation=simulation)
    assert "template-node-for-small-0" not in simulation
    assert simulation.pod_fits(infos[0], "a")


def test_only_pods_marked_unschedulable_are_considered() -> None:
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    waiting = {**pod("a"), "status": {"conditions": [condition]}}
    assert scale_up.is_unschedulable(waiting)
    assert not scale_up.is_unschedulable(pod("a"))
    gated = {**condition, "reason": "SchedulingGated"}
    assert not scale_up.is_unschedulable({**waiting, "status": {"conditions": [gated]}})
    assert not scale_up.is_unschedulable({**waiting, "spec": {"nodeName": "n"}})


@pytest.mark.parametrize(
    ("item", "age_s", "usual_s", "expected"),
    [
        (pod("a"), 0, 0, True),
        (pod("a", owner="DaemonSet"), 900, 0, False),
        (pod("a", annotations={scale_up.SCALE_UP_DELAY_ANNOTATION: "600s"}), 599, 0, False),
        (pod("a", annotations={scale_up.SCALE_UP_DELAY_ANNOTATION: "600s"}), 601, 0, True),
        (pod("a", annotations={scale_up.SCALE_UP_DELAY_ANNOTATION: "10s"}), 30, 60, False),
        (pod("a", annotations={scale_up.SCALE_UP_DELAY_ANNOTATION: "soon"}), 30, 0, True),
    ],
)
def test_which_pending_pods_may_trigger_scale_up(
    item: JsonObject, age_s: float, usual_s: float, expected: bool
) -> None:
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    waiting = {**item, "status": {"conditions": [condition]}}
    born = {meta.uid(item): NOW - age_s}
    settings = NodeAutoscalerConfig(new_pod_scale_up_delay=usual_s)
    assert bool(scale_up.select_scale_up_pods([waiting], NOW, born, settings)) is expected
