"""Tests that a VPA's target is looked up once, however many pods need it."""

import pytest

from argosy.control_plane.autoscaler.target_ref import UnknownKind
from argosy.control_plane.autoscaler.vertical.target_selectors import TargetSelectors
from tests.scene import scene
from tests.unit.control_plane.autoscaler.vertical_world import autoscaler, found, started
from tests.unit.control_plane.controllers.world import World, run


@scene(run)
async def test_target_selector_lookup_is_cached(world: World) -> None:
    await started(world, kinds=())
    world.api.put("verticalpodautoscalers", autoscaler())
    item, targets = found(world), TargetSelectors(world.client, world.host.clock)
    for _ in range(5):
        assert (await targets.of(item)).matches({"app": "web"})
    world.api.remove("deployments", "default/web")
    assert (await targets.of(item)).matches({"app": "web"}), "a moment ago it was there"
    await world.settle(11)
    with pytest.raises(UnknownKind, match="Cannot read targetRef"):
        await targets.of(item)
