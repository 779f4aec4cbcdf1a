"""Tests for which pods the VPA updater evicts, how many at a time, and when it holds back."""

import pytest

from argosy._kube.objects import conditions, errors, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.vertical.updater import Updater
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.vertical_world import (
    MeasuredRecommender,
    autoscaler,
    count_evictions,
    get_vpa,
    recommended_target,
    simulate_webhook,
    start_vpa,
)
from tests.unit.control_plane.controllers.world import World, run


@scene(run)
async def test_pods_far_from_their_recommendation_are_evicted_a_few_at_a_time(world: World) -> None:
    await start_vpa(world, 4, (MeasuredRecommender, Updater))
    simulate_webhook(world)
    world.api.put("verticalpodautoscalers", autoscaler("Recreate"))
    await world.settle(70)
    assert count_evictions(world) == 2, "half of the pods at once"
    assert len(world.events("EvictedByVPA")) == 2


@scene(run)
async def test_eviction_blocked_by_a_pdb_is_retried_while_others_proceed(world: World) -> None:
    await start_vpa(world, 4, (MeasuredRecommender, Updater))
    simulate_webhook(world)
    old = {meta.name(pod): meta.uid(pod) for pod in world.api.all("pods")}
    held = sorted(old)[:3]

    def budget(verb: str, resource: str, obj: JsonObject) -> ApiError | None:
        if obj.get("kind") == "Eviction" and meta.name(obj) in held:
            message = "Cannot evict pod as it would violate the pod's disruption budget."
            return errors.status_error(429, "TooManyRequests", message)
        return None

    world.api.fail = budget
    world.api.put("verticalpodautoscalers", autoscaler("Recreate"))
    await world.settle(70)
    there = {meta.name(pod): meta.uid(pod) for pod in world.api.all("pods")}
    assert {name for name in old if there.get(name) == old[name]} == set(held)
    assert len(world.events("EvictedByVPA")) == 1
    held.clear()
    await world.settle(200)
    assert not {meta.uid(pod) for pod in world.api.all("pods")} & {*old.values()}


@pytest.mark.parametrize("mode", ["Off", "Initial"])
@scene(run)
async def test_non_evicting_update_modes_evict_no_pods(world: World, *, mode: str) -> None:
    await start_vpa(world, 4, (MeasuredRecommender, Updater))
    simulate_webhook(world)
    world.api.put("verticalpodautoscalers", autoscaler(mode))
    await world.settle(300)
    assert count_evictions(world) == 0


@scene(run)
async def test_no_pod_is_evicted_while_the_admission_webhook_is_down(world: World) -> None:
    await start_vpa(world, 4, (MeasuredRecommender, Updater))
    world.api.put("verticalpodautoscalers", autoscaler("Recreate"))
    await world.settle(300)
    assert count_evictions(world) == 0
    held = conditions.get(get_vpa(world), "UpdatesHeld")
    assert held is not None and (held["status"], held["reason"]) == ("True", "AdmissionWebhookAway")
    assert "the admission webhook is down, it has no Lease kube-system/vpa-admission" in held["message"]
    assert world.events("AdmissionWebhookAway") == [held["message"]], "said once"
    assert conditions.is_true(get_vpa(world), "RecommendationProvided"), "the recommender's word stays"
    simulate_webhook(world)
    await world.settle(70)
    assert count_evictions(world) > 0, "it was for the webhook's sake"
    assert conditions.get(get_vpa(world), "UpdatesHeld") is None


@scene(run)
async def test_no_pod_is_evicted_when_the_webhook_leaves_new_pods_unchanged(world: World) -> None:
    """Otherwise the replacement pods would miss the recommendation too, and be evicted forever."""
    await start_vpa(world, 4, (MeasuredRecommender, Updater))
    simulate_webhook(world, mutates_pods=False)
    world.api.put("verticalpodautoscalers", autoscaler("Recreate"))
    await world.settle(300)
    held = conditions.get(get_vpa(world), "UpdatesHeld")
    assert held is not None and held["reason"] == "NewPodsUnchanged"
    assert (count_evictions(world), len(world.api.all("pods"))) == (0, 4), "nor is a pod left of the trial"
    simulate_webhook(world)
    await world.settle(300)
    assert {item["spec"]["containers"][0]["resources"]["requests"]["cpu"] for item in world.api.all("pods")} == {
        recommended_target(world)["cpu"]
    }
    assert conditions.get(get_vpa(world), "UpdatesHeld") is None


@pytest.mark.parametrize("mode", ["Recreate", "InPlaceOrRecreate"])
@scene(run)
async def test_unready_pods_are_all_updated_at_once(world: World, *, mode: str) -> None:
    """When every pod keeps running out of memory, none becomes ready until it gets more."""
    await start_vpa(world, 3, (MeasuredRecommender, Updater))
    simulate_webhook(world)
    for item in world.api.all("pods"):
        world.api.change("pods", meta.key(item), {"status": {"conditions": [{"type": "Ready", "status": "False"}]}})
    world.api.put("verticalpodautoscalers", autoscaler(mode))
    await world.settle(70)
    cpus = [item["spec"]["containers"][0]["resources"]["requests"]["cpu"] for item in world.api.all("pods")]
    assert cpus == [recommended_target(world)["cpu"]] * 3


@scene(run)
async def test_a_single_pod_is_left_alone(world: World) -> None:
    await start_vpa(world, 1, (MeasuredRecommender, Updater))
    simulate_webhook(world)
    world.api.put("verticalpodautoscalers", autoscaler("Recreate"))
    await world.settle(300)
    assert count_evictions(world) == 0
