"""Tests for the last-change-trigger-time annotation on endpoints."""

from argosy._kube.objects import meta
from argosy._kube.objects.endpoint_slice import TRIGGER_TIME_ANNOTATION
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.service.trigger_times import TriggerTimeTracker
from tests.support.scene import scene
from tests.unit.control_plane.controllers.service.test_endpoints import service, start_controllers, web_pod
from tests.unit.control_plane.controllers.world import World, run


@scene(run)
async def test_last_change_trigger_time_annotation_is_set(world: World) -> None:
    start_controllers(world)
    world.api.put("services", service())
    await world.settle()
    created = meta.metadata(world.api.one("services", "default/web") or {})["creationTimestamp"]
    [slice_] = world.api.all("endpointslices")
    endpoints = world.api.one("endpoints", "default/web")
    assert endpoints is not None
    assert (
        meta.annotations(slice_)[TRIGGER_TIME_ANNOTATION]
        == meta.annotations(endpoints)[TRIGGER_TIME_ANNOTATION]
        == created
    )
    await world.settle(30)
    world.api.put("pods", web_pod(world, "a", "10.244.0.1"))
    ready = rfc3339(world.host.clock.now())
    await world.settle()
    for resource in ("endpointslices", "endpoints"):
        assert meta.annotations(world.api.all(resource)[0])[TRIGGER_TIME_ANNOTATION] == ready
    world.api.change("services", "default/web", {"metadata": {"labels": {"x": "y"}}})
    await world.settle()
    for resource in ("endpointslices", "endpoints"):
        assert TRIGGER_TIME_ANNOTATION not in meta.annotations(world.api.all(resource)[0]), (
            "no time says when that was"
        )


def test_the_earliest_of_several_changes_counts() -> None:
    def pod(name: str, time: str) -> JsonObject:
        conditions = [{"type": "Ready", "status": "True", "lastTransitionTime": time}]
        return {"metadata": {"name": name, "namespace": "default"}, "status": {"conditions": conditions}}

    times, web = TriggerTimeTracker(), service()
    web["metadata"]["creationTimestamp"] = "2026-01-01T00:00:00Z"
    assert times.compute_trigger_time(web, []) == "2026-01-01T00:00:00Z"
    assert times.compute_trigger_time(web, [pod("a", "2026-01-03T00:00:00Z"), pod("b", "2026-01-02T00:00:00Z")]) == (
        "2026-01-02T00:00:00Z"
    )
    assert times.compute_trigger_time(web, [pod("a", "2026-01-03T00:00:00Z"), pod("b", "2026-01-02T00:00:00Z")]) == ""
