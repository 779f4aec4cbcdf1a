"""Tests for KEDA and VPA objects whose CRDs are installed but that no controller handles."""

from typing import Any

import pytest

from argosy._kube.objects import conditions
from argosy._kube.objects.errors import not_found
from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.controller import Context, ResourceName, run_controllers
from argosy._sdk.resource import Resource
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.manager import AutoscalerManager
from argosy.control_plane.autoscaler.registration.unserved import UnservedKindReporter
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_keda import scaled_object
from tests.unit.control_plane.autoscaler.vertical.test_recommender import autoscaler
from tests.unit.control_plane.controllers.world import World, run

NEW = [("scaledobjects", scaled_object()), ("scaledjobs", scaled_object()), ("verticalpodautoscalers", autoscaler())]


def start_controller(world: World, **flags: Any) -> None:
    context = Context(Config(api_servers=("api:6444",), **flags), world.host, world.client)
    world.start(run_controllers(context, [UnservedKindReporter]))


def condition(world: World, resource: str, type_: str) -> JsonObject | None:
    return conditions.get(world.api.one(resource, "default/web") or {}, type_)


@pytest.mark.parametrize(
    ("resource", "item", "type_", "what_helps"),
    [
        (*NEW[0], "Ready", "install KEDA, or run `argosy addons add keda`"),
        (*NEW[1], "Ready", "install KEDA, or run `argosy addons add keda`"),
        (*NEW[2], "RecommendationProvided", "`argosy addons add vpa`"),
    ],
)
@scene(run)
async def test_object_without_a_controller_gets_a_not_served_condition(
    world: World, *, resource: str, item: JsonObject, type_: str, what_helps: str
) -> None:
    """The autoscalers run with their default flags."""
    world.start(AutoscalerManager(Config(api_servers=("api:6444",)), world.host, world.client).run())
    world.api.put(resource, item)
    await world.settle(30)
    assert condition(world, resource, type_) is None, "upstream's own controller may only be starting"
    await world.settle(300)
    found = condition(world, resource, type_)
    assert found is not None
    assert (found["status"], found["reason"]) == ("False", "NotServed")
    assert what_helps in found["message"]
    assert world.events("NotServed") == [found["message"]]
    await world.settle(3600)
    assert [call[:2] for call in world.api.calls].count(("update", resource)) == 1, "once is enough"


@scene(run)
async def test_object_with_a_controller_is_not_marked_not_served(world: World) -> None:
    """The controller may be KEDA's operator, upstream's recommender or Argosy's own."""
    start_controller(world, keda_scaling=True)
    for resource, item in NEW:
        told = {"status": {"conditions": [{"type": "LowConfidence", "status": "True"}]}}
        world.api.put(resource, {**item, **(told if resource == "verticalpodautoscalers" else {})})
    await world.settle(600)
    assert world.api.calls == [] and world.events("NotServed") == []


@scene(run)
async def test_missing_crds_are_not_an_error(world: World) -> None:
    asked: list[str] = []

    class Without(UnservedKindReporter):
        def reader(self, resource: ResourceName) -> Resource:
            asked.append(resource.plural)
            raise not_found(resource.group, resource.plural, "")

    context = Context(Config(api_servers=("api:6444",)), world.host, world.client)
    world.start(run_controllers(context, [Without]))
    await world.settle(130)
    assert asked == ["scaledobjects", "scaledjobs", "verticalpodautoscalers"] * 2
