"""Tests for scaling a Deployment in the middle of a rollout."""

from tests.support.scene import scene
from tests.unit.control_plane.controllers.deployment.test_controller import (
    replicas_by_image,
    set_image,
    start_deployment,
)
from tests.unit.control_plane.controllers.world import World, run


@scene(run)
async def test_scaling_in_the_middle_of_a_rollout_shares_proportionally(world: World) -> None:
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 3, "maxUnavailable": 2}}
    await start_deployment(world, replicas=10, strategy=strategy)
    world.broken_images.add("app:2")
    set_image(world, "app:2")
    await world.settle(10)
    assert replicas_by_image(world) == {"app:1": 8, "app:2": 5}
    world.api.change("deployments", "default/web", {"spec": {"replicas": 15}})
    await world.settle(10)
    assert replicas_by_image(world) == {"app:1": 11, "app:2": 7}
