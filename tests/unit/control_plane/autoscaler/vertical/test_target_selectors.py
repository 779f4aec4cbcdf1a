"""Tests that a VPA's target is looked up once, however many pods need it."""

import pytest

from argosy.control_plane.autoscaler.target_ref import TargetLookupError
from argosy.control_plane.autoscaler.vertical.target_selectors import TargetSelectorCache
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.vertical_world import autoscaler, get_vpa, start_vpa
from tests.unit.control_plane.controllers.world import World, run


@scene(run)
async def test_target_selector_lookup_is_cached(world: World) -> None:
    await start_vpa(world, kinds=())
    world.api.put("verticalpodautoscalers", autoscaler())
    item, targets = get_vpa(world), TargetSelectorCache(world.client, world.host.clock)
    for _ in range(5):
        assert (await targets.get_selector(item)).matches({"app": "web"})
    world.api.remove("deployments", "default/web")
    assert (await targets.get_selector(item)).matches({"app": "web"}), "a moment ago it was there"
    await world.settle(11)
    with pytest.raises(TargetLookupError, match="Cannot read targetRef"):
        await targets.get_selector(item)
