"""Tests for the status writes and syncs per pod start, and that bursts of writes delay no status for long."""

import asyncio

from argosy.node_agent.pod.status.reporter import GIVE_WAY_S
from argosy.node_agent.runtime.fake import PREFIX
from tests.rush import rush
from tests.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, play

WEB = "default/web"


def status_writes(world: World) -> int:
    return world.api.calls.count(("patch", "pods", WEB, "status"))


@scene(play)
async def test_pod_start_writes_status_three_times(world: World) -> None:
    """The writes follow admission, sandbox creation and container start."""
    world.api.put("pods", make_pod())
    await world.running(WEB)
    assert status_writes(world) == 3


@scene(play)
async def test_write_burst_skips_intermediate_statuses(world: World) -> None:
    await asyncio.sleep(5)
    with rush(world.client.traffic):
        world.api.put("pods", make_pod())
        await asyncio.sleep(0.5)
        assert (world.condition(WEB, "Ready"), status_writes(world)) == ("True", 1)


@scene(play)
async def test_start_failure_is_reported_during_a_write_burst(world: World) -> None:
    await asyncio.sleep(5)
    with rush(world.client.traffic):
        world.api.put("pods", make_pod(annotations={PREFIX + "create": "fail"}))
        await asyncio.sleep(GIVE_WAY_S + 0.5)
        assert world.container(WEB)["state"]["waiting"]["reason"] == "CreateContainerError"


@scene(play)
async def test_own_status_writes_and_container_starts_trigger_no_sync(world: World, *, monkeypatch) -> None:
    await asyncio.sleep(5)
    assert world.agent is not None
    passes: list[str] = []
    monkeypatch.setattr(world.agent.machine.files, "prepare", lambda _pod: passes.append("") or "/logs")
    world.api.put("pods", make_pod())
    await asyncio.sleep(10)
    assert (world.condition(WEB, "Ready"), len(passes)) == ("True", 1)
    world.api.change("pods", WEB, {"metadata": {"labels": {"new": "yes"}}})
    await asyncio.sleep(1)
    assert len(passes) == 2
