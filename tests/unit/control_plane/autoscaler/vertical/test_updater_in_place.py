"""Tests for the VPA's InPlaceOrRecreate mode: which pods are resized, wait, or are evicted."""

from typing import Any

import pytest

from argosy._kube.objects import errors, meta
from argosy._kube.objects.times import rfc3339, rfc3339_micro
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.vertical.updater import Updater
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.vertical.test_recommender import (
    MeasuredRecommender,
    autoscaler,
    count_evictions,
    get_vpa,
    recommended_target,
    simulate_webhook,
    start_vpa,
)
from tests.unit.control_plane.controllers.world import World, run

MODE = "InPlaceOrRecreate"


def count_resizes(world: World) -> int:
    return sum(1 for call in world.api.calls if call[3] == "resize")


async def start_in_place_updater(world: World, replicas: int = 4, **spec: Any) -> None:
    await start_vpa(world, replicas, (MeasuredRecommender, Updater))
    simulate_webhook(world)
    world.api.put("verticalpodautoscalers", autoscaler(MODE, **spec))


@scene(run)
async def test_pods_are_resized_a_few_at_a_time_without_evictions(world: World) -> None:
    await start_in_place_updater(world)
    await world.settle(70)
    assert (count_resizes(world), count_evictions(world)) == (2, 0), "half of the pods at once"
    assert len(world.events("InPlaceResizedByVPA")) == 2
    changed = [item for item in world.api.all("pods") if meta.annotations(item).get("vpaInPlaceUpdated") == "true"]
    assert [item["spec"]["containers"][0]["resources"]["requests"] for item in changed] == [
        recommended_target(world)
    ] * 2
    await world.settle(120)
    assert (count_resizes(world), count_evictions(world)) == (4, 0)


@scene(run)
async def test_resize_beyond_node_capacity_falls_back_to_eviction(world: World) -> None:
    def fail(verb: str, resource: str, obj: JsonObject) -> errors.ApiError | None:
        grown = (
            resource == "pods"
            and verb == "patch"
            and meta.spec(obj)["containers"][0]["resources"]["requests"]["cpu"] != "100m"
        )
        return errors.forbidden("", "pods", meta.name(obj), "Node didn't have enough") if grown else None

    world.api.fail = fail
    await start_in_place_updater(world)
    await world.settle(70)
    assert (count_resizes(world), count_evictions(world)) == (2, 2)
    assert world.events("InPlaceResizedByVPA") == []


@scene(run)
async def test_transient_resize_error_does_not_cause_an_eviction(world: World) -> None:
    def fail(verb: str, resource: str, obj: JsonObject) -> errors.ApiError | None:
        grown = (
            resource == "pods"
            and verb == "patch"
            and meta.spec(obj)["containers"][0]["resources"]["requests"]["cpu"] != "100m"
        )
        return errors.unavailable("not now") if grown else None

    world.api.fail = fail
    await start_in_place_updater(world)
    await world.settle(190)
    assert count_resizes(world) > 0
    assert count_evictions(world) == 0


@pytest.mark.parametrize(("reason", "waits_s"), [("Deferred", 300), ("Infeasible", 0)])
@scene(run)
async def test_stuck_resize_falls_back_to_eviction(world: World, *, reason: str, waits_s: int) -> None:
    await start_in_place_updater(world)
    await world.settle(70)
    now = rfc3339(world.host.clock.now())
    pending = {"type": "PodResizePending", "status": "True", "reason": reason, "lastTransitionTime": now}
    small = {"requests": {"cpu": "100m", "memory": "100Mi"}}
    for item in world.api.all("pods"):
        kept = [*meta.status(item)["conditions"], pending]
        told = {"conditions": kept, "containerStatuses": [{"name": "app", "resources": small}]}
        world.api.change("pods", meta.key(item), {"status": told})
    if waits_s:
        await world.settle(waits_s - 60)
        assert count_evictions(world) == 0
    await world.settle(130)
    assert count_evictions(world) > 0


@pytest.mark.parametrize("reason", ["Deferred", "Infeasible"])
@scene(run)
async def test_in_place_alone_never_evicts(world: World, *, reason: str) -> None:
    metrics = await start_vpa(world, 2, (MeasuredRecommender, Updater))
    simulate_webhook(world)
    later = rfc3339_micro(world.host.clock.now() + 10 * 86400)
    world.api.change("leases", "kube-system/vpa-admission-controller", {"spec": {"renewTime": later}})
    world.api.put("verticalpodautoscalers", autoscaler("InPlace"))
    await world.settle(70)
    assert count_resizes(world) == 1, "half of the pods at once"
    now = rfc3339(world.host.clock.now())
    pending = {"type": "PodResizePending", "status": "True", "reason": reason, "lastTransitionTime": now}
    small = {"requests": {"cpu": "100m", "memory": "100Mi"}}
    for item in world.api.all("pods"):
        kept = [*meta.status(item)["conditions"], pending]
        told = {"conditions": kept, "containerStatuses": [{"name": "app", "resources": small}]}
        world.api.change("pods", meta.key(item), {"status": told})
    await world.settle(3900)
    assert (count_resizes(world), count_evictions(world)) == (1, 0), "the node's refusal is remembered"
    metrics.cpu = "150m"
    await world.settle(12 * 3600)  # until the 90th percentile has dropped
    assert count_evictions(world) == 0
    assert (count_resizes(world) > 1) is (reason == "Infeasible"), "tried again when less is recommended"


@pytest.mark.parametrize("policy", [{}, {"minReplicas": 1}])
@scene(run)
async def test_a_single_pod_is_resized_only_when_its_workload_may_be_disturbed(
    world: World, *, policy: JsonObject
) -> None:
    await start_in_place_updater(world, 1, updatePolicy={"updateMode": MODE, **policy})
    await world.settle(130)
    assert count_resizes(world) == (1 if policy else 0)
    assert count_evictions(world) == 0


@scene(run)
async def test_in_place_mode_still_produces_recommendations(world: World) -> None:
    await start_in_place_updater(world)
    await world.settle(70)
    assert get_vpa(world)["status"]["recommendation"]["containerRecommendations"]
