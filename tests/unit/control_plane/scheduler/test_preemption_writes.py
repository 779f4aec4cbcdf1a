"""Tests that preemption sees the current status of pods, and that its own status writes are not lost."""

import asyncio
from typing import Any

import pytest

from argosy._base.host import Host
from argosy._kube.objects import conditions, errors
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.world import FakeApi, FakeResource, node, pod, run


def nomination(api: FakeApi, name: str) -> str:
    return api.pod(name)["status"].get("nominatedNodeName") or ""


def set_status(api: FakeApi, name: str, **status: Any) -> None:
    api.put("pods", {**api.pod(name), "status": {**api.pod(name)["status"], **status}})


def delay_patches(monkeypatch: pytest.MonkeyPatch, delay_s: float) -> None:
    patch = FakeResource.patch

    async def patch_slowly(self: FakeResource, name: str, body: JsonObject, **options: Any) -> JsonObject:
        await asyncio.sleep(delay_s)
        return await patch(self, name, body, **options)

    monkeypatch.setattr(FakeResource, "patch", patch_slowly)


@scene(run)
async def test_pod_that_started_last_is_preempted(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", node("n", cpu="2"))
    for name, year in (("a-young", 2024), ("b-old", 2020)):
        api.put("pods", pod(name, "1", nodeName="n"))
        await asyncio.sleep(0.5)
        set_status(api, name, startTime=f"{year}-01-01T00:00:00Z")
    api.put("pods", pod("urgent", "1", priority=10))
    await asyncio.sleep(5)
    assert api.deletions == ["a-young"]


@scene(run)
async def test_victim_that_is_already_terminating_is_left_alone(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("n", cpu="1"))
    leaving = pod("leaving", "1", nodeName="n")
    leaving["metadata"]["deletionTimestamp"] = "2027-01-01T00:00:00Z"
    api.put("pods", leaving)
    api.put("pods", pod("urgent", "1", priority=10))
    await asyncio.sleep(5)
    assert (nomination(api, "urgent"), api.deletions, api.event_texts("Preempted")) == ("n", [], [])
    assert conditions.get(api.pod("leaving"), "DisruptionTarget") is None


@scene(run)
async def test_nominations_and_their_clearing_survive_a_slow_api(
    api: FakeApi, _scheduler: Scheduler, _host: Host, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    api.graceful = True
    delay_patches(monkeypatch, 1.0)
    for number in range(4):
        api.put("nodes", node(f"n{number}", cpu="1"))
        api.put("pods", pod(f"low{number}", "1", nodeName=f"n{number}"))
    for name, priority in (("mid", 5), ("high", 10)):
        for number in range(4):
            api.put("pods", pod(f"{name}{number}", "1", priority=priority))
        for second in range(40):
            api.put("nodes", node(f"tiny-{name}{second}", cpu="1m"))  # makes the scheduler try every pod again
            await asyncio.sleep(1)
        assert sorted(nomination(api, f"{name}{number}") for number in range(4)) == ["n0", "n1", "n2", "n3"]
    assert [nomination(api, f"mid{number}") for number in range(4)] == [""] * 4


@scene(run)
async def test_late_status_write_does_not_mark_a_bound_pod_unschedulable(
    api: FakeApi, _scheduler: Scheduler, _host: Host, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    delay_patches(monkeypatch, 5.0)
    for name in ("being-written", "queued"):
        api.put("pods", pod(name))
    await asyncio.sleep(1)
    api.put("nodes", node("n"))
    await asyncio.sleep(30)
    assert [conditions.is_true(api.pod(name), "PodScheduled") for name in ("being-written", "queued")] == [True] * 2


@scene(run)
async def test_rejected_binding_clears_the_nomination(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.bind_failures = [errors.forbidden("", "pods", "p", "denied")] * 10
    api.put("nodes", node("n"))
    api.put("pods", {**pod("p"), "status": {"phase": "Pending", "nominatedNodeName": "n"}})
    await asyncio.sleep(0.5)
    assert (api.node_of("p"), nomination(api, "p")) == ("", "")
