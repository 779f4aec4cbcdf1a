"""A PodFault with `selectOnce` stays on the pods that it chose first, wherever their labels go."""

import pytest

from tests.support.scene import scene
from tests.unit.control_plane.controllers.pod_fault.world import WEB, World, ip_of, with_world

PARTITION = {"partition": {}}


@pytest.mark.parametrize("once", [True, False])
@scene(with_world)
async def test_target_and_peer_swap_labels(world: World, *, once: bool) -> None:
    web, db = ip_of(await world.add_pod("web-0")), ip_of(await world.add_pod("db-0", "db"))
    await world.inject(
        PARTITION, network={"peers": [{"labelSelector": {"matchLabels": {"app": "db"}}}]}, selectOnce=once
    )
    for name, app in (("web-0", "db"), ("db-0", "web")):
        await world.cluster.client.pods.patch(name, {"metadata": {"labels": {"app": app}}}, namespace="default")
    assert (await world.status())["phase"] == "Active"
    (active,) = world.injector.active
    assert (*active.addresses, *active.peers) == ((web, db) if once else (db, web))


@scene(with_world)
async def test_choice_waits_for_a_pod_and_then_admits_only_its_namesake(world: World) -> None:
    assert (await world.inject(PARTITION, WEB, selectOnce=True))["phase"] == "NoPods"
    first = await world.add_pod("web-0")
    await world.add_pod("web-1")
    assert (await world.container("web-1"))["ready"] and world.addresses() == [ip_of(first)]
    await world.cluster.delete("pods", "default/web-0", grace_period_s=0)
    await world.cluster.settle(5)
    again = await world.add_pod("web-0", "replica")
    assert world.addresses() == [ip_of(again)] and "lapses" not in await world.status()
