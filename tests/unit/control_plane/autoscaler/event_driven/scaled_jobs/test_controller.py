"""Tests for the ScaledJob controller, against an in-memory API."""

from typing import Any

import pytest

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_keda import CPU, start_controllers
from tests.unit.control_plane.controllers.world import World, pod, run, template

REDIS = {"type": "redis", "metadata": {"address": "redis.default:6379", "listName": "jobs", "listLength": "1"}}


def scaled_job(**spec: Any) -> JsonObject:
    return {
        "apiVersion": "keda.sh/v1alpha1",
        "kind": "ScaledJob",
        "metadata": {
            "name": "work", "namespace": "default", "labels": {"team": "a", "mine": "only"},
            "annotations": {"scaledjob.keda.sh/job-excluded-labels": "other, mine"},
        },
        "spec": {"jobTargetRef": {"template": template()}, "pollingInterval": 10, "triggers": [REDIS], **spec},
    }  # fmt: skip


def get_condition(world: World, type_: str) -> tuple[str, str, str]:
    found = conditions.get(world.api.one("scaledjobs", "default/work") or {}, type_) or {}
    return found["status"], found.get("reason", ""), found.get("message", "")


def finish_job(world: World, name: str, type_: str, ago_s: float = 0) -> None:
    condition = conditions.new_condition(type_, True, rfc3339(world.host.clock.now() - ago_s))
    world.api.change("jobs", f"default/{name}", {"status": {"conditions": [condition]}})


@scene(run)
async def test_one_job_is_created_per_item_up_to_max_replica_count(world: World) -> None:
    queues = await start_controllers(world)
    item = world.api.put("scaledjobs", scaled_job(maxReplicaCount=3))
    await world.settle(3)
    assert not world.names("jobs") and (get_condition(world, "Ready")[0], get_condition(world, "Active")[0]) == (
        "True",
        "False",
    )
    queues.jobs = 5
    await world.settle(30)
    first, *_ = jobs = world.api.all("jobs")
    assert len(jobs) == 3 and world.events("KEDAJobsCreated") == ["Created 3 jobs"]
    assert meta.controller_of(first) == meta.owner_reference(item)
    assert meta.labels(first)["team"] == "a" and "mine" not in meta.labels(first)
    made = first["spec"]["template"]
    assert (meta.labels(made)["scaledjob.keda.sh/name"], made["spec"]["restartPolicy"]) == ("work", "OnFailure")
    finish_job(world, meta.name(first), "Complete")
    await world.settle(10)
    assert len(world.names("jobs")) == 4


@pytest.mark.parametrize(("needed", "made"), [([], 3), (["Ready"], 2)])
@scene(run)
async def test_pending_jobs_count_against_the_queue_length(world: World, *, needed: list[str], made: int) -> None:
    queues = await start_controllers(world)
    queues.jobs = 2
    world.api.put("scaledjobs", scaled_job(scalingStrategy={"strategy": "accurate", "pendingPodConditions": needed}))
    await world.settle(13)
    job, _ = world.api.all("jobs")
    owned = {"ownerReferences": [meta.owner_reference(job)]}
    world.api.put("pods", pod("runs", metadata=owned, status={"phase": "Running"}))
    await world.settle(10)
    assert len(world.names("jobs")) == made


@scene(run)
async def test_history_limits_keep_the_most_recently_finished_jobs(world: World) -> None:
    queues = await start_controllers(world)
    queues.jobs = 5
    world.api.put("scaledjobs", scaled_job(successfulJobsHistoryLimit=1, failedJobsHistoryLimit=0))
    await world.settle(3)
    queues.jobs, names = 0, world.names("jobs")
    for name, type_, ago_s in zip(names, ("Complete", "Complete", "Complete", "Failed"), (9, 1, 5, 0), strict=False):
        finish_job(world, name, type_, ago_s)
    await world.settle(10)
    assert world.names("jobs") == [names[1], names[4]]


@pytest.mark.parametrize(("strategy", "images"), [("default", ["app:2"] * 2), ("gradual", ["app:1"] * 2)])
@scene(run)
async def test_a_new_spec_replaces_jobs_unless_gradual(world: World, *, strategy: str, images: list[str]) -> None:
    queues = await start_controllers(world)
    queues.jobs = 2
    world.api.put("scaledjobs", scaled_job(rollout={"strategy": strategy}))
    await world.settle(3)
    change = {"metadata": {"generation": 2}, "spec": {"jobTargetRef": {"template": template("app:2")}}}
    world.api.change("scaledjobs", "default/work", change)
    await world.settle(1)
    assert [job["spec"]["template"]["spec"]["containers"][0]["image"] for job in world.api.all("jobs")] == images


@scene(run)
async def test_paused_scaledjob_creates_no_jobs(world: World) -> None:
    queues = await start_controllers(world)
    world.api.put("scaledjobs", scaled_job(minReplicaCount=1))
    await world.settle(3)
    queues.jobs = 4
    for value, count, reason in (("true", 1, "ScaledJobPaused"), ("false", 5, "ScaledJobUnpaused")):
        change = {"metadata": {"annotations": {"autoscaling.keda.sh/paused": value}}}
        world.api.change("scaledjobs", "default/work", change)
        await world.settle(30)
        assert (len(world.names("jobs")), get_condition(world, "Paused")[1]) == (count, reason)


@scene(run)
async def test_trigger_env_variables_resolve_from_the_job_container(world: World) -> None:
    queues = await start_controllers(world)
    queues.jobs, made = None, template()
    made["spec"]["containers"].append({"name": "second", "env": [{"name": "PASSWORD", "value": "hush"}]})
    trigger = {**REDIS, "metadata": {**REDIS["metadata"], "passwordFromEnv": "PASSWORD"}}  # type: ignore[dict-item]
    item = scaled_job(jobTargetRef={"template": made}, envSourceContainerName="second", triggers=[trigger])
    world.api.put("scaledjobs", item)
    await world.settle(3)
    assert queues.password == "hush"
    assert get_condition(world, "Ready") == ("False", "TriggerError", "redis.default:6379: connection refused")


@pytest.mark.parametrize(
    ("spec", "problem"),
    [
        ({"triggers": [CPU]}, "'cpu' is not supported in a ScaledJob"),
        ({"triggers": [{**REDIS, "metricType": "Value"}]}, "metricType is not supported"),
        ({"scalingStrategy": {"strategy": "Eager"}}, "'Eager' is not supported, only default, custom"),
        ({"scalingStrategy": {"strategy": "custom"}}, "customScalingRunningJobPercentage must be a number"),
        ({"rollout": {"propagationPolicy": "orphan"}}, "rollout.propagationPolicy: 'orphan' is not supported"),
    ],
)
@scene(run)
async def test_invalid_scaledjob_is_not_ready_and_names_the_problem(
    world: World, *, spec: JsonObject, problem: str
) -> None:
    (await start_controllers(world)).jobs = 5
    world.api.put("scaledjobs", scaled_job(**spec))
    await world.settle(3)
    assert (
        get_condition(world, "Ready")[:2] == ("False", "ScaledJobCheckFailed")
        and problem in get_condition(world, "Ready")[2]
    )
    assert not world.names("jobs")
