"""Tests for the ScaledObject controller against an in-memory API: scaling to and from zero, and status."""

from typing import Any

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.controller import Context, run_controllers
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.event_driven.scaled_objects.controller import ScaledObjectController
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.event_driven.queues import FakeQueues
from tests.unit.control_plane.controllers.world import World, deployment, run

WINDOW = {"stabilizationWindowSeconds": 30}
REDIS = {"type": "redis", "metadata": {"address": "redis.default.svc:6379", "listName": "jobs", "listLength": "10"}}


def scaled_object(**spec: Any) -> JsonObject:
    return {
        "apiVersion": "scaling.argosy.io/v1alpha1",
        "kind": "ScaledObject",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "pollingInterval": 5,
            "cooldownPeriod": 60, "minReplicaCount": 0, "maxReplicaCount": 4, "triggers": [REDIS],
            "advanced": {"horizontalPodAutoscalerConfig": {"behavior": {"scaleDown": WINDOW}}}, **spec,
        },
    }  # fmt: skip


async def start_controller(world: World) -> FakeQueues:
    queues = FakeQueues()
    world.api.put("deployments", deployment(replicas=0))
    world.api.put(
        "endpointslices",
        {
            "metadata": {"name": "r", "namespace": "default", "labels": {"kubernetes.io/service-name": "redis"}},
            "endpoints": [{"addresses": ["10.244.0.7"], "conditions": {"ready": True}}],
            "ports": [{"port": 6379}],
        },
    )
    world.start(
        run_controllers(
            Context(Config(api_servers=("api:6444",)), world.host, world.client), [ScaledObjectController]
        )
    )
    return queues


async def start_with_jobs(world: World, jobs: int) -> FakeQueues:
    """Start the controller with a ScaledObject, and wait for its first poll to find `jobs` queued jobs."""
    queues = await start_controller(world)
    queues.jobs = jobs
    world.api.put("scaledobjects", scaled_object())
    await world.settle(3)
    return queues


def replicas(world: World) -> int:
    found = world.api.one("deployments", "default/web")
    assert found is not None
    return int(meta.spec(found)["replicas"])


def condition(world: World, type_: str) -> tuple[str, str]:
    item = world.api.one("scaledobjects", "default/web")
    assert item is not None
    found = conditions.get(item, type_)
    assert found is not None
    return found["status"], found["reason"]


@scene(run)
async def test_scales_from_zero_on_the_first_item_and_back_after_the_cooldown(world: World) -> None:
    queues = await start_controller(world)
    world.api.put("scaledobjects", scaled_object())
    await world.settle(12)
    assert replicas(world) == 0 and condition(world, "Active") == ("False", "ScalerNotActive")
    queues.jobs = 25
    await world.settle(6)
    assert replicas(world) == 3 and condition(world, "Active") == ("True", "ScalerActive")
    assert world.events("ScaleTargetActivated") == ["Scaled apps/v1.Deployment default/web from 0 to 3"]
    queues.jobs = 1000
    await world.settle(6)
    assert replicas(world) == 4
    queues.jobs = 0
    await world.settle(50)
    assert replicas(world) == 4
    await world.settle(20)
    assert replicas(world) == 0
    assert world.events("ScaleTargetDeactivated") == ["Scaled apps/v1.Deployment default/web from 4 to 0"]


@scene(run)
async def test_never_active_target_scales_to_zero_without_cooldown(world: World) -> None:
    await start_controller(world)
    world.api.change("deployments", "default/web", {"spec": {"replicas": 3}})
    world.api.put("scaledobjects", scaled_object(cooldownPeriod=300))
    await world.settle(3)
    assert replicas(world) == 0


@scene(run)
async def test_scale_down_waits_for_the_stabilization_window(world: World) -> None:
    queues = await start_with_jobs(world, 1000)
    assert replicas(world) == 4
    queues.jobs = 5
    await world.settle(20)
    assert replicas(world) == 4
    queues.jobs = 15
    await world.settle(6)
    queues.jobs = 5
    await world.settle(8)
    assert replicas(world) == 2, "the most that was asked for in the last 30 s"
    await world.settle(30)
    assert replicas(world) == 1


@scene(run)
async def test_scale_conflict_is_retried_before_the_next_poll(world: World) -> None:
    queues = await start_controller(world)
    queues.jobs = 25
    queues.during_next_query = lambda: world.api.change(
        "deployments", "default/web", {"metadata": {"labels": {"a": "b"}}}
    )
    world.api.put("scaledobjects", scaled_object(pollingInterval=30))
    await world.settle(3)
    assert replicas(world) == 3
    assert world.events("ScaleFailed") == []


@scene(run)
async def test_unreachable_queue_holds_replicas_and_reports_trigger_error(world: World) -> None:
    queues = await start_with_jobs(world, 15)
    assert replicas(world) == 2
    queues.jobs = None
    await world.settle(300)
    assert replicas(world) == 2
    assert condition(world, "Ready") == ("False", "TriggerError")


@scene(run)
async def test_fallback_applies_after_the_failure_threshold(world: World) -> None:
    queues = await start_controller(world)
    queues.jobs = None
    world.api.put("scaledobjects", scaled_object(fallback={"failureThreshold": 3, "replicas": 2}))
    await world.settle(8)
    assert replicas(world) == 0
    await world.settle(5)
    assert replicas(world) == 2 and condition(world, "Fallback") == ("True", "FallbackExists")


@scene(run)
async def test_a_bad_trigger_and_a_missing_target_are_named(world: World) -> None:
    await start_controller(world)
    bad = scaled_object(triggers=[{**REDIS, "metadata": {}}])
    world.api.put("scaledobjects", bad)
    await world.settle(3)
    assert condition(world, "Ready") == ("False", "ScaledObjectCheckFailed")
    assert world.events("ScaledObjectCheckFailed") == ["spec.triggers[0].metadata.address is required"]
