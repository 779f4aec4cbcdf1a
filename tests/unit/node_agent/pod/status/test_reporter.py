"""What the start of a pod costs in writes and passes, and that a rush of writes hides nothing for long."""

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
async def test_each_step_of_a_start_is_told(world: World) -> None:
    """Taken, its sandbox is there, it runs."""
    world.api.put("pods", make_pod())
    await world.running(WEB)
    assert status_writes(world) == 3


@scene(play)
async def test_in_a_rush_only_the_last_step_is_told_and_that_at_once(world: World) -> None:
    await asyncio.sleep(5)
    with rush(world.client.traffic):
        world.api.put("pods", make_pod())
        await asyncio.sleep(0.5)
        assert (world.condition(WEB, "Ready"), status_writes(world)) == ("True", 1)


@scene(play)
async def test_a_pod_that_does_not_start_says_why_in_a_rush_too(world: World) -> None:
    await asyncio.sleep(5)
    with rush(world.client.traffic):
        world.api.put("pods", make_pod(annotations={PREFIX + "create": "fail"}))
        await asyncio.sleep(GIVE_WAY_S + 0.5)
        assert world.container(WEB)["state"]["waiting"]["reason"] == "CreateContainerError"


@scene(play)
async def test_neither_its_own_statuses_nor_its_own_start_make_a_pass(world: World, *, monkeypatch) -> None:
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
