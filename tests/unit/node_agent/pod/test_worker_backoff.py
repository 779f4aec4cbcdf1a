"""Tests for what resets a container's restart backoff, and what does not."""

import asyncio

from tests.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node

WEB = "default/web"


def waiting_message(world: World) -> str:
    return str(world.container(WEB).get("state", {}).get("waiting", {}).get("message", ""))


async def crash_until(world: World, delay: str) -> None:
    """Kill each new container until the backoff has reached `delay`."""
    while f"back-off {delay} " not in waiting_message(world):
        for container in await world.runtime.list_containers():
            world.runtime.kill(container.id, 1)
        await asyncio.sleep(5)


@scene(run_on_node)
async def test_a_new_image_ends_the_backoff(world: World) -> None:
    world.api.put("pods", make_pod())
    await crash_until(world, "1m20s")
    world.api.change("pods", WEB, {"spec": {"containers": [{"name": "main", "image": "other:1"}]}})
    await world.wait_until(lambda: world.condition(WEB, "Ready") == "True", limit_s=3)


@scene(run_on_node)
async def test_time_spent_in_backoff_does_not_count_as_running_well(world: World) -> None:
    world.api.put("pods", make_pod())
    await crash_until(world, "5m0s")
    for running_s in (400, 1):
        await world.wait_until(lambda: world.condition(WEB, "Ready") == "True", limit_s=310)
        await asyncio.sleep(running_s)
        world.runtime.kill(world.container(WEB)["containerID"].rpartition("//")[2], 1)
        await asyncio.sleep(3)
        assert "back-off 5m0s " in waiting_message(world)
