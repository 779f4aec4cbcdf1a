"""Tests that leaked pod IP addresses are reclaimed."""

import asyncio
from collections.abc import Sequence

from argosy.node_agent.runtime.fake import FakeLatencies
from argosy.node_agent.runtime.interface import SandboxConfig
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node


@scene(run_on_node)
async def test_addresses_that_were_left_behind_keep_no_pod_from_starting(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    world.runtime.ip_leases.update({f"10.244.1.{number}": "gone" for number in range(3, 255)})
    world.api.put("pods", make_pod("next"))
    await asyncio.sleep(60)
    assert not world.status("default/next").get("podIP")
    await world.wait_until(lambda: bool(world.status("default/next").get("podIP")), limit_s=900)
    assert world.status("default/next")["podIP"] != world.status("default/web")["podIP"] == "10.244.1.2"


@scene(run_on_node)
async def test_ip_of_a_starting_pod_is_not_reclaimed(world: World) -> None:
    """This holds while housekeeping looks for leaks, and across a kubelet restart."""

    async def of_a_former_agent(world: World) -> Sequence[str]:
        config = SandboxConfig("another", "default", "another", 0, "", "", "", None)
        return (await world.runtime.sandbox_status(await world.runtime.run_sandbox(config))).ips

    world.runtime.times = FakeLatencies(sandbox_s=100.0)
    for number in range(4):
        world.api.put("pods", make_pod(f"web-{number}"))
        await asyncio.sleep(21)
    other = asyncio.ensure_future(of_a_former_agent(world))
    await asyncio.sleep(1)
    await world.stop()
    world.start()
    for number in range(4, 8):
        world.api.put("pods", make_pod(f"web-{number}"))
    await world.wait_until(lambda: all(world.status(f"default/web-{n}").get("podIP") for n in range(8)), limit_s=300)
    pods = [world.status(f"default/web-{number}")["podIP"] for number in range(8)]
    assert len({*pods, *await other}) == 9
