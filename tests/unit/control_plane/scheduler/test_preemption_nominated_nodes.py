"""Tests for nominated nodes: who respects a nomination, when it is cleared, and rejected bindings."""

import asyncio
from typing import Any

from argosy._base.host import Host, SeededRng
from argosy._kube.objects import conditions, errors, meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.scheduler import preemption
from argosy.control_plane.scheduler.framework import cycle
from argosy.control_plane.scheduler.framework.plugins import default_profile
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run

NEAR_DB = {
    "podAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": [
            {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": "kubernetes.io/hostname"}
        ]
    }
}


def with_nomination(wanted: JsonObject, name: str) -> JsonObject:
    return {**wanted, "status": {**wanted["status"], "nominatedNodeName": name}}


@scene(run)
async def test_pod_prefers_its_nominated_node(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", node("full", cpu="2"))
    api.put("nodes", node("empty", cpu="16"))
    api.put("pods", pod("other", "1", nodeName="full"))
    await asyncio.sleep(0.5)
    api.put("pods", with_nomination(pod("p", "1", priority=10), "full"))
    await asyncio.sleep(0.5)
    assert api.node_of("p") == "full"


@scene(run)
async def test_nominated_pod_does_not_satisfy_another_pods_affinity(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    """The nominated pod satisfies the other's affinity only once it is really there."""
    api.graceful = True
    api.put("nodes", node("n", cpu="4"))
    api.put("pods", pod("big", "3", nodeName="n"))
    await asyncio.sleep(0.5)
    api.put("pods", pod("db", "3", labels={"app": "db"}, priority=10))
    await asyncio.sleep(0.5)
    assert api.pod("db")["status"]["nominatedNodeName"] == "n"
    api.put("pods", pod("web", "", affinity=NEAR_DB))
    await asyncio.sleep(0.5)
    assert api.node_of("web") == ""
    assert any("node(s) didn't match pod affinity rules" in text for text in api.event_texts("FailedScheduling"))
    api.remove("pods", "default/big")
    await asyncio.sleep(20)
    assert (api.node_of("db"), api.node_of("web")) == ("n", "n")


@scene(run)
async def test_nomination_is_cleared_when_preemption_can_no_longer_help(
    api: FakeApi, scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("n", cpu="2"))
    api.put("pods", pod("more", "2", nodeName="n", priority=100))
    await asyncio.sleep(0.5)
    api.put("pods", with_nomination(pod("p", "1", priority=10), "n"))
    await asyncio.sleep(0.5)
    assert not api.pod("p")["status"].get("nominatedNodeName")
    assert not scheduler._nominated


@scene(run)
async def test_higher_priority_pod_takes_over_the_nomination(api: FakeApi, scheduler: Scheduler, _host: Host) -> None:
    api.graceful = True
    api.put("nodes", node("n", cpu="2"))
    api.put("pods", pod("low", "2", nodeName="n"))
    await asyncio.sleep(0.5)
    api.put("pods", pod("middle", "2", priority=10))
    await asyncio.sleep(0.5)
    assert api.pod("middle")["status"]["nominatedNodeName"] == "n"
    api.put("pods", pod("high", "2", priority=20))
    await asyncio.sleep(2)
    assert api.pod("high")["status"]["nominatedNodeName"] == "n"
    assert not api.pod("middle")["status"].get("nominatedNodeName")
    api.remove("pods", "default/low")
    await asyncio.sleep(15)
    assert (api.node_of("high"), api.node_of("middle")) == ("n", "")


@scene(run)
async def test_deleting_a_nominated_pod_frees_its_reserved_capacity(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.graceful = True
    api.put("nodes", node("n", cpu="2"))
    api.put("pods", pod("low", "1", nodeName="n"))
    await asyncio.sleep(0.5)
    api.put("pods", pod("high", "2", priority=10))
    await asyncio.sleep(0.5)
    api.put("pods", pod("small", "1"))
    await asyncio.sleep(0.5)
    assert api.node_of("small") == ""
    api.remove("pods", "default/high")
    await asyncio.sleep(12)
    assert api.node_of("small") == "n"


@scene(run)
async def test_rejected_binding_is_reported_and_the_pod_is_retried(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("a", labels={"disk": "ssd"}))
    api.put("nodes", node("b"))
    api.bind_takes_s = 0.5
    api.bind_failures = [errors.conflict("", "pods", "p", "no")]
    api.put("pods", pod("p", nodeSelector={"disk": "ssd"}))
    await asyncio.sleep(0.2)
    changed = api.pod("p")
    api.put("pods", {**changed, "spec": {**changed["spec"], "nodeSelector": {"kubernetes.io/hostname": "b"}}})
    await asyncio.sleep(1.0)
    condition = conditions.get(api.pod("p"), "PodScheduled")
    assert condition is not None
    assert (condition["status"], condition["reason"]) == ("False", "SchedulerError")
    assert condition["message"].startswith("binding rejected: ")
    assert [text for text in api.event_texts("FailedScheduling") if text == condition["message"]]
    await asyncio.sleep(3)
    assert api.node_of("p") == "b"


def victims(placed: list[tuple[JsonObject, str]], **budget: Any) -> list[str]:
    snapshot = Snapshot()
    for name in ("a", "b"):
        snapshot.put_node(node(name, cpu="1"))
    for other, name in placed:
        snapshot.put_pod(PodInfo.from_pod(other), name)
    info, profile = PodInfo.from_pod(pod("p", "1", priority=10)), default_profile()
    misfit = cycle.select_node(info, snapshot, profile, SeededRng(1))
    assert isinstance(misfit, cycle.FitFailure)
    budgets = [budget] if budget else []
    found, _ = preemption.find_candidates(
        info, misfit, snapshot, profile, lambda _: budgets, preemption.CandidateLimits()
    )
    chosen = min(found, key=preemption.PreemptionCandidate.rank, default=None)
    assert chosen is not None
    return [meta.name(victim.pod) for victim in chosen.victims]


def with_start_time(wanted: JsonObject, when: str) -> JsonObject:
    return {**wanted, "status": {"startTime": when}}


def test_node_whose_top_victims_started_latest_is_chosen() -> None:
    old = [with_start_time(pod(f"a{n}", "500m", priority=3), f"2026-01-0{n}T00:00:00Z") for n in (1, 9)]
    young = [with_start_time(pod(f"b{n}", "500m", priority=3), f"2026-01-0{n}T00:00:00Z") for n in (2, 3)]
    assert victims([(each, "a") for each in old] + [(each, "b") for each in young]) == ["b2", "b3"]


def test_unstarted_pod_counts_as_the_youngest_victim() -> None:
    first = with_start_time(pod("x", "1", priority=3), "2026-01-01T00:00:00Z")
    assert victims([(first, "a"), (pod("y", "1", priority=3), "b")]) == ["y"]


def test_fewer_victims_are_preferred_with_negative_priorities_too() -> None:
    many = [(pod(f"m{n}", "500m", priority=-5), "a") for n in (1, 2)]
    assert victims([*many, (pod("y", "1", priority=-5), "b")]) == ["y"]


def test_already_disrupted_pod_does_not_count_against_its_pdb_again() -> None:
    budget = {
        "metadata": {"name": "b", "namespace": "default"},
        "spec": {"selector": {"matchLabels": {"app": "db"}}},
        "status": {"disruptionsAllowed": 0, "disruptedPods": {"db": "2026-01-01T00:00:00Z"}},
    }
    db = pod("db", "1", labels={"app": "db"})
    assert victims([(db, "a"), (pod("web", "1", priority=5), "b")], **budget) == ["db"]


def test_preemptor_waits_only_for_pods_terminating_by_preemption() -> None:
    snapshot = Snapshot()
    snapshot.put_node(node("n"))
    leaving = pod("x")
    leaving["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    snapshot.put_pod(PodInfo.from_pod(leaving), "n")
    info = PodInfo.from_pod(pod("p", priority=10))
    assert preemption.ineligibility_reason(info, "n", snapshot) == ""
    condition = conditions.new_condition("DisruptionTarget", True, "t", "PreemptionByScheduler")
    snapshot.put_pod(PodInfo.from_pod({**leaving, "status": {"conditions": [condition]}}), "n")
    assert preemption.ineligibility_reason(info, "n", snapshot) == preemption.VICTIM_TERMINATING_MESSAGE
