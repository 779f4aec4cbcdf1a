"""Tests for choosing preemption victims and nodes, without evicting pods needlessly."""

import asyncio
from typing import Any

from argosy._base.host import Host, SeededRng
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.scheduler import preemption
from argosy.control_plane.scheduler.framework import cycle
from argosy.control_plane.scheduler.framework.plugins import default_profile
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.control_plane.scheduler.preemption import PreemptionCandidate
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run


def find_candidate(
    wanted: JsonObject,
    nodes: list[JsonObject],
    placed: list[tuple[JsonObject, str]],
    budgets: list[JsonObject] | None = None,
) -> tuple[PreemptionCandidate | None, str]:
    snapshot = Snapshot()
    for item in nodes:
        snapshot.put_node(item)
    for other, name in placed:
        snapshot.put_pod(PodInfo.from_pod(other), name)
    info, profile = PodInfo.from_pod(wanted), default_profile()
    misfit = cycle.select_node(info, snapshot, profile, SeededRng(1))
    assert isinstance(misfit, cycle.FitFailure)
    before = {name: sorted(other.key for other in snapshot.pods_on_node(name)) for name in snapshot.rows}
    found, why = preemption.find_candidates(
        info, misfit, snapshot, profile, lambda _: budgets or [], preemption.CandidateLimits()
    )
    result = min(found, key=PreemptionCandidate.rank, default=None), why
    after = {name: sorted(other.key for other in snapshot.pods_on_node(name)) for name in snapshot.rows}
    assert before == after, "looking changes nothing"
    return result


def names(candidate: PreemptionCandidate | None) -> tuple[str, list[str]]:
    assert candidate is not None
    return candidate.node_name, [meta.name(victim.pod) for victim in candidate.victims]


def pod_with_priority(name: str, cpu: str, priority: int = 0, **spec: Any) -> JsonObject:
    return pod(name, cpu, priority=priority, **spec)


def test_fewest_and_lowest_priority_victims_are_chosen() -> None:
    one = [node("n", cpu="4")]
    placed = [
        (pod_with_priority("low", "1", 1), "n"),
        (pod_with_priority("lower", "1", 0), "n"),
        (pod_with_priority("same", "2", 10), "n"),
    ]
    assert names(find_candidate(pod_with_priority("p", "1", 10), one, placed)[0]) == ("n", ["lower"])
    assert names(find_candidate(pod_with_priority("p", "2", 10), one, placed)[0]) == ("n", ["low", "lower"])
    assert find_candidate(pod_with_priority("p", "3", 10), one, placed) == (
        None,
        "0/1 nodes are available: 1 Insufficient cpu.",
    )


def test_node_with_the_least_costly_victims_is_chosen() -> None:
    two = [node("a", cpu="1"), node("b", cpu="1")]
    assert names(
        find_candidate(
            pod_with_priority("p", "1", 10),
            two,
            [(pod_with_priority("x", "1", 5), "a"), (pod_with_priority("y", "1", 3), "b")],
        )[0]
    ) == ("b", ["y"])
    many = [
        (pod_with_priority("x", "500m", 3), "a"),
        (pod_with_priority("z", "500m", 3), "a"),
        (pod_with_priority("y", "1", 3), "b"),
    ]
    assert names(find_candidate(pod_with_priority("p", "1", 10), two, many)[0]) == ("b", ["y"])
    old, young = pod_with_priority("x", "1", 3), pod_with_priority("y", "1", 3)
    old["status"]["startTime"], young["status"]["startTime"] = "2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"
    assert names(find_candidate(pod_with_priority("p", "1", 10), two, [(old, "a"), (young, "b")])[0]) == ("b", ["y"])


def test_disruption_budgets_are_spared_where_possible() -> None:
    budget = {
        "metadata": {"name": "b", "namespace": "default"},
        "spec": {"selector": {"matchLabels": {"app": "db"}}},
        "status": {"disruptionsAllowed": 0},
    }
    two = [node("a", cpu="1"), node("b", cpu="1")]
    kept, other = pod_with_priority("db", "1", 1, labels={"app": "db"}), pod_with_priority("web", "1", 5)
    assert names(find_candidate(pod_with_priority("p", "1", 10), two, [(kept, "a"), (other, "b")], [budget])[0]) == (
        "b",
        ["web"],
    )
    candidate, _ = find_candidate(pod_with_priority("p", "1", 10), two[:1], [(kept, "a")], [budget])
    assert names(candidate) == ("a", ["db"])
    assert candidate is not None
    assert candidate.pdb_violations == 1


def test_no_victims_where_it_would_not_help() -> None:
    nodes = [
        node("a", cpu="1"),
        node("b", cpu="1", taints=[{"key": "k", "effect": "NoSchedule"}]),
        node("c", cpu="500m"),
    ]
    placed = [
        (pod_with_priority("x", "1", 10), "a"),
        (pod_with_priority("y", "1", 0), "b"),
        (pod_with_priority("z", "100m", 0), "c"),
    ]
    assert find_candidate(pod_with_priority("p", "1", 10), nodes, placed) == (
        None,
        "0/3 nodes are available: 1 No preemption victims found for incoming pod, "
        "2 Preemption is not helpful for scheduling.",
    )


def test_preemption_resolves_anti_affinity_and_host_port_conflicts() -> None:
    shun = {
        "podAntiAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": [
                {"labelSelector": {"matchLabels": {"app": "a"}}, "topologyKey": "kubernetes.io/hostname"}
            ]
        }
    }
    claim = [{"containerPort": 80, "hostPort": 80}]
    one = [node("n")]
    rival = (pod_with_priority("rival", "1", labels={"app": "a"}), "n")
    assert names(
        find_candidate(
            pod_with_priority("p", "1", 10, affinity=shun), one, [rival, (pod_with_priority("bystander", "1"), "n")]
        )[0]
    ) == (
        "n",
        ["rival"],
    )
    assert names(
        find_candidate(
            pod_with_priority("p", "1", 10, ports=claim), one, [(pod_with_priority("q", "1", ports=claim), "n")]
        )[0]
    ) == ("n", ["q"])


def test_no_preemption_with_policy_never_or_while_victims_terminate() -> None:
    snapshot = Snapshot()
    snapshot.put_node(node("n"))
    info = PodInfo.from_pod(pod_with_priority("p", "1", 10))
    assert preemption.ineligibility_reason(
        PodInfo.from_pod(pod_with_priority("p", "1", 10, preemptionPolicy="Never")), "", snapshot
    ) == ("not eligible due to preemptionPolicy=Never.")
    leaving = pod_with_priority("x", "1")
    leaving["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    leaving["status"]["conditions"] = [
        conditions.new_condition("DisruptionTarget", True, "t", preemption.PREEMPTION_REASON)
    ]
    snapshot.put_pod(PodInfo.from_pod(leaving), "n")
    assert preemption.ineligibility_reason(info, "n", snapshot) == preemption.VICTIM_TERMINATING_MESSAGE
    assert preemption.ineligibility_reason(info, "", snapshot) == ""


@scene(run)
async def test_preempted_capacity_is_reserved_for_the_preemptor(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.graceful = True
    api.put("nodes", node("only", cpu="1"))
    api.put("pods", pod_with_priority("low", "1"))
    await asyncio.sleep(1)
    assert api.node_of("low") == "only"
    api.put("pods", pod_with_priority("high", "1", 1000))
    await asyncio.sleep(1)
    assert meta.is_deleting(api.pod("low"))
    assert conditions.is_true(api.pod("low"), "DisruptionTarget")
    assert meta.status(api.pod("high"))["nominatedNodeName"] == "only"
    assert api.event_texts("Preempted") == ["Preempted by pod uid-high on node only"]
    assert api.event_texts("FailedScheduling")[0] == "0/1 nodes are available: 1 Insufficient cpu."
    api.put("pods", pod_with_priority("cuckoo", "1", 500))
    await asyncio.sleep(1)
    api.remove("pods", "default/low")
    await asyncio.sleep(15)
    assert (api.node_of("high"), api.node_of("cuckoo")) == ("only", "")
    assert api.deletions == ["low"], "one victim was enough"
