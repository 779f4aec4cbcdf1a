"""Tests for one scheduling cycle: failure messages, ties, and pods pinned to a node."""

from argosy._base.host import SeededRng
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.scheduler.framework import cycle
from argosy.control_plane.scheduler.framework.plugins import default_profile
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from tests.unit.control_plane.scheduler.framework.test_plugins import HOST, TAINTS, ZONE
from tests.unit.control_plane.scheduler.world import node, pod

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def failure_message(
    pod_: JsonObject, nodes: list[JsonObject], placed: list[tuple[JsonObject, str]] | None = None
) -> str:
    snapshot = Snapshot()
    for item in nodes:
        snapshot.put_node(item)
    for other, name in placed or []:
        snapshot.put_pod(PodInfo.from_pod(other), name)
    decision = cycle.select_node(PodInfo.from_pod(pod_), snapshot, default_profile(), SeededRng(1))
    assert isinstance(decision, cycle.FitFailure), decision
    return decision.message()


def test_unschedulable_messages_name_the_failed_filters() -> None:
    spread = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {}}
    shun = {"podAntiAffinity": {REQUIRED: [{"labelSelector": {"matchLabels": {"app": "a"}}, "topologyKey": HOST}]}}
    want = {"podAffinity": {REQUIRED: [{"labelSelector": {"matchLabels": {"app": "a"}}, "topologyKey": HOST}]}}
    one = [node("n", cpu="1", memory="1Gi", pods=1)]
    other = (pod("other", labels={"app": "a"}), "n")
    prefix = "0/1 nodes are available: 1 "
    assert failure_message(pod("p", "2"), one) == prefix + "Insufficient cpu."
    assert failure_message(pod("p", "2", "2Gi"), one) == prefix + "Insufficient cpu, 1 Insufficient memory."
    assert failure_message(pod("p", extra={"x.io/gpu": "1"}), one) == prefix + "Insufficient x.io/gpu."
    assert failure_message(pod("p"), one, [other]) == prefix + "Too many pods."
    assert (
        failure_message(pod("p", nodeSelector={"a": "b"}), one)
        == prefix + "node(s) didn't match Pod's node affinity/selector."
    )
    assert failure_message(pod("p", topologySpreadConstraints=[spread]), one) == (
        prefix + "node(s) didn't match pod topology spread constraints (missing required label)."
    )
    roomy = [node("n")]
    claim = [{"containerPort": 80, "hostPort": 80}]
    assert failure_message(pod("p", ports=claim), roomy, [(pod("q", ports=claim), "n")]) == (
        prefix + "node(s) didn't have free ports for the requested pod ports."
    )
    assert (
        failure_message(pod("p", affinity=shun), roomy, [other])
        == prefix + "node(s) didn't match pod anti-affinity rules."
    )
    assert failure_message(pod("p", affinity=want), roomy) == prefix + "node(s) didn't match pod affinity rules."
    assert failure_message(pod("p", labels={"app": "a"}), roomy, [(pod("q", affinity=shun), "n")]) == (
        prefix + "node(s) didn't satisfy existing pods anti-affinity rules."
    )
    assert failure_message(pod("p"), [node("n", unschedulable=True)]) == prefix + "node(s) were unschedulable."
    assert failure_message(pod("p"), [node("a", unschedulable=True), node("b", taints=[TAINTS[0]])]) == (
        "0/2 nodes are available: 1 node(s) had untolerated taint(s), 1 node(s) were unschedulable."
    )


def node_name_affinity(*names: str) -> dict:
    """Build a node affinity like that of a DaemonSet's pod."""
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]} for name in names]}
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}}


def test_node_pinned_pod_gets_the_failure_reason_of_that_node() -> None:
    """The messages match upstream's (schedule_one.go, nodeaffinity), whatever else rules out the other nodes."""
    nodes = [node("a", cpu="1"), node("b", unschedulable=True), node("c", taints=[TAINTS[0]])]
    others = "node(s) didn't satisfy plugin(s) [NodeAffinity]."
    assert failure_message(pod("p", "2", affinity=node_name_affinity("a")), nodes) == (
        f"0/3 nodes are available: 1 Insufficient cpu, 2 {others}"
    )
    assert (
        failure_message(pod("p", affinity=node_name_affinity("gone")), nodes)
        == f"0/3 nodes are available: 3 {others}"
    )
    assert failure_message(pod("p", affinity=node_name_affinity("a", "b")), nodes) == (
        "0/3 nodes are available: pod affinity terms conflict."
    )


def test_score_ties_are_broken_randomly() -> None:
    snapshot = Snapshot()
    for number in range(4):
        snapshot.put_node(node(f"n{number}"))
    profile, info = default_profile(), PodInfo.from_pod(pod("p"))

    def runs(seed: int) -> list[str]:
        rng = SeededRng(seed)
        found = [cycle.select_node(info, snapshot, profile, rng) for _ in range(40)]
        return [decision.node_name for decision in found if isinstance(decision, cycle.Placement)]

    assert runs(1) == runs(1)
    assert set(runs(1)) == {"n0", "n1", "n2", "n3"}
