"""Tests for the VPA recommender against an in-memory API: recommendations, checkpoints and rejected VPAs."""

import asyncio
from typing import Any

import pytest

from argosy._kube.objects import conditions, meta
from argosy.control_plane.autoscaler.vertical.updater import Updater
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.vertical_world import (
    MeasuredRecommender,
    autoscaler,
    count_evictions,
    get_vpa,
    recommended_target,
    simulate_webhook,
    start_controllers,
    start_vpa,
)
from tests.unit.control_plane.controllers.world import World, run


@scene(run)
async def test_pod_usage_yields_a_recommendation_and_a_checkpoint(world: World) -> None:
    await start_vpa(world)
    world.api.put("verticalpodautoscalers", autoscaler("Off"))
    await world.settle(130)
    assert 575 <= int(recommended_target(world)["cpu"].removesuffix("m")) <= 620
    assert conditions.is_true(get_vpa(world), "RecommendationProvided")
    (checkpoint,) = world.api.all("verticalpodautoscalercheckpoints")
    assert meta.name(checkpoint) == "web-app"
    assert checkpoint["status"]["totalSamplesCount"] >= 6


@scene(run)
async def test_orphaned_checkpoints_are_deleted(world: World) -> None:
    await start_vpa(world)
    world.api.put("verticalpodautoscalers", autoscaler("Off"))
    lost = {"metadata": {"name": "lost", "namespace": "default"}, "spec": {"vpaObjectName": "lost"}}
    world.api.put("verticalpodautoscalercheckpoints", lost)
    await world.settle(700)
    assert world.names("verticalpodautoscalercheckpoints") == ["web-app"]


@scene(run)
async def test_new_leader_resumes_from_checkpoints(world: World) -> None:
    metrics = await start_vpa(world, kinds=())
    first = start_controllers(world, (MeasuredRecommender,))
    world.api.put("verticalpodautoscalers", autoscaler("Off"))
    await world.settle(3600)
    first.cancel()
    await asyncio.gather(first, return_exceptions=True)
    world.tasks.remove(first)
    metrics.cpu = "1m"
    start_controllers(world, (MeasuredRecommender,))
    await world.settle(130)
    assert int(recommended_target(world)["cpu"].removesuffix("m")) >= 575, (
        "an hour of load outweighs two minutes of rest"
    )


@scene(run)
async def test_missing_target_is_reported_in_a_condition(world: World) -> None:
    await start_vpa(world)
    lost = autoscaler()
    lost["spec"]["targetRef"]["name"] = "nobody"
    world.api.put("verticalpodautoscalers", lost)
    await world.settle(70)
    said = conditions.get(get_vpa(world), "ConfigUnsupported")
    assert said is not None and said["status"] == "True" and "Cannot read targetRef" in said["message"]


@pytest.mark.parametrize("where", ["object", "container"])
@scene(run)
async def test_unsupported_startup_boost_is_reported_in_a_condition(world: World, *, where: str) -> None:
    await start_vpa(world)
    wish = autoscaler()
    boost = {"startupBoost": {"cpu": {"type": "Factor", "factor": 2}}}
    policy = {"containerPolicies": [{"containerName": "*", **boost}]}
    wish["spec"] |= boost if where == "object" else {"resourcePolicy": policy}
    world.api.put("verticalpodautoscalers", wish)
    await world.settle(70)
    said = conditions.get(get_vpa(world), "ConfigUnsupported")
    assert said is not None and said["status"] == "True" and "startupBoost is not supported" in said["message"]


@pytest.mark.parametrize("version", ["", "v1", "extensions/v1beta1"])
@scene(run)
async def test_target_ref_version_is_ignored_for_known_kinds(world: World, *, version: str) -> None:
    await start_vpa(world)
    wish = autoscaler()
    wish["spec"]["targetRef"] = {
        "kind": "Deployment",
        "name": "web",
        **({"apiVersion": version} if version else {}),
    }
    world.api.put("verticalpodautoscalers", wish)
    await world.settle(70)
    assert conditions.is_true(get_vpa(world), "RecommendationProvided")


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({"cpu": "-5"}, "the cpu usage '-5' of container app is invalid"),
        ({"memory": "NaN"}, "the memory usage 'NaN' of container app is invalid"),
        ({"age_s": 400.0}, "which is too old"),
        ({"age_s": -1e9}, "which is in the future"),
    ],
)
@scene(run)
async def test_invalid_metrics_leave_the_recommendation_unchanged(
    world: World, *, wrong: dict[str, Any], said: str
) -> None:
    metrics = await start_vpa(world)
    world.api.put("verticalpodautoscalers", autoscaler("Off"))
    await world.settle(130)
    before = recommended_target(world)
    right = {name: getattr(metrics, name) for name in wrong}
    vars(metrics).update(wrong)
    await world.settle(130)
    assert recommended_target(world) == before
    missing = conditions.get(get_vpa(world), "MetricsMissing")
    assert missing is not None and said in missing["message"]
    vars(metrics).update(right)
    await world.settle(70)
    assert conditions.get(get_vpa(world), "MetricsMissing") is None
    assert recommended_target(world) == before, "nor did it leave a trace"


@scene(run)
async def test_vpa_for_another_recommender_is_ignored(world: World) -> None:
    await start_vpa(world)
    world.api.put("verticalpodautoscalers", autoscaler("Off", recommenders=[{"name": "mine"}]))
    await world.settle(130)
    assert "status" not in get_vpa(world)


@scene(run)
async def test_older_of_two_overlapping_vpas_controls_the_pods(world: World) -> None:
    """Otherwise each would undo the other's resources, and evictions would never end."""
    await start_vpa(world, 4, (MeasuredRecommender, Updater))
    simulate_webhook(world)
    world.api.put("verticalpodautoscalers", autoscaler("Recreate"))
    await world.settle(1)
    policy = {"containerPolicies": [{"containerName": "*", "minAllowed": {"cpu": "2"}}]}
    younger = autoscaler("Recreate", resourcePolicy=policy)
    younger["metadata"]["name"] = "a-younger"
    world.api.put("verticalpodautoscalers", younger)
    await world.settle(300)
    done = count_evictions(world)
    assert done == 4
    await world.settle(300)
    assert count_evictions(world) == done
