"""Tests for what resets a container's restart backoff, and what is reported before the next container starts."""

import asyncio

from tests.support.scene import scene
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


@scene(run_on_node)
async def test_an_exit_is_reported_before_a_slow_restart_finishes(world: World) -> None:
    container = {"name": "main", "image": "busybox:1", "lifecycle": {"postStart": {"sleep": {"seconds": 20}}}}
    world.api.put("pods", make_pod(containers=[container]))
    await world.wait_for_ready(WEB)
    world.runtime.kill(world.container(WEB)["containerID"].rpartition("//")[2], 3)
    await world.wait_until(lambda: world.condition(WEB, "Ready") == "False", limit_s=3)
    assert world.container(WEB)["state"]["terminated"]["exitCode"] == 3
    await world.wait_for_ready(WEB)


@scene(run_on_node)
async def test_a_finished_init_container_is_reported_while_the_next_image_is_pulled(world: World) -> None:
    world.runtime.stalled_images.append("slow:1")
    inits, mains = [{"name": "init", "image": "busybox:1"}], [{"name": "main", "image": "slow:1"}]
    annotations = {"fake.argosy.dev/exit-after-s.init": "2"}
    world.api.put("pods", make_pod(initContainers=inits, containers=mains, annotations=annotations))
    await world.wait_until(lambda: world.condition(WEB, "Initialized") == "True", limit_s=10)


@scene(run_on_node)
async def test_the_backoff_event_is_repeated_during_a_long_delay(world: World) -> None:
    """Alerts on recent BackOff Events would otherwise resolve while the container still waits."""

    def count_events() -> int:
        return sum(event["count"] for event in world.api.all("events") if event["reason"] == "BackOff")

    world.api.put("pods", make_pod())
    await crash_until(world, "5m0s")
    before = count_events()
    await asyncio.sleep(250)
    assert 3 <= count_events() - before <= 6
