"""Tests for the HPA through which a KEDA ScaledObject scales its workload."""

import pytest

from argosy._kube.objects import meta
from argosy._kube.objects.times import rfc3339
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_keda import (
    REDIS,
    get_condition,
    replicas,
    scaled_object,
    start_controllers,
    status,
)
from tests.unit.control_plane.autoscaler.horizontal.test_controller import autoscaler
from tests.unit.control_plane.controllers.world import World, run

HPAS = "horizontalpodautoscalers"


def list_sizes(world: World) -> list[int]:
    return [int(text.split()[2].rstrip(";")) for text in world.events("SuccessfulRescale")]


@scene(run)
async def test_the_hpas_default_rate_limit_applies(world: World) -> None:
    queues = await start_controllers(world)
    queues.jobs = 200
    world.api.put("scaledobjects", scaled_object())
    await world.settle(50)
    assert sorted(list_sizes(world)) == [4, 8, 16, 20]
    [hpa] = world.api.all(HPAS)
    assert meta.name(hpa) == status(world)["hpaName"] == "keda-hpa-web"
    assert hpa["spec"]["metrics"][0]["external"] == {
        "metric": {"name": "s0-redis-mylist", "selector": {"matchLabels": {"scaledobject.keda.sh/name": "web"}}},
        "target": {"type": "AverageValue", "averageValue": "10"},
    }


@pytest.mark.parametrize(("is_cached", "expected"), [(False, 3), (True, 1)])
@scene(run)
async def test_the_hpa_reads_the_trigger_between_polls(world: World, *, is_cached: bool, expected: int) -> None:
    queues = await start_controllers(world)
    queues.jobs = 10
    triggers = [{**REDIS, "useCachedMetrics": is_cached}]
    world.api.put("scaledobjects", scaled_object(pollingInterval=300, triggers=triggers))
    await world.settle(3)
    queues.jobs = 30
    await world.settle(15)
    assert replicas(world) == expected


@scene(run)
async def test_the_hpa_is_restored_renamed_and_removed_for_a_pause(world: World) -> None:
    await start_controllers(world)
    world.api.put("scaledobjects", scaled_object())
    await world.settle(3)
    world.api.remove(HPAS, "default/keda-hpa-web")
    await world.settle(3)
    world.api.change(HPAS, "default/keda-hpa-web", {"spec": {"maxReplicas": 2}})
    await world.settle(31)
    assert world.api.all(HPAS)[0]["spec"]["maxReplicas"] == 100
    advanced = {"horizontalPodAutoscalerConfig": {"name": "mine"}}
    world.api.change("scaledobjects", "default/web", {"spec": {"advanced": advanced}})
    await world.settle(3)
    assert list(map(meta.name, world.api.all(HPAS))) == ["mine"]
    paused = {"autoscaling.keda.sh/paused": "true"}
    world.api.change("scaledobjects", "default/web", {"metadata": {"annotations": paused}})
    await world.settle(3)
    assert not world.api.all(HPAS)


@scene(run)
async def test_another_workloads_hpa_with_the_same_name_is_not_overwritten(world: World) -> None:
    await start_controllers(world)
    hpa = autoscaler()
    hpa["metadata"]["name"] = "keda-hpa-web"
    hpa["spec"]["scaleTargetRef"]["name"] = "other"
    world.api.put(HPAS, hpa)
    world.api.put("scaledobjects", scaled_object())
    await world.settle(3)
    assert "already exists" in get_condition(world, "Ready")[2]
    assert world.api.all(HPAS)[0]["spec"]["scaleTargetRef"]["name"] == "other"


@scene(run)
async def test_the_hpa_keeps_an_idle_count_above_zero(world: World) -> None:
    queues = await start_controllers(world, replicas=5)
    world.api.put("scaledobjects", scaled_object(idleReplicaCount=1, minReplicaCount=3))
    await world.settle(50)
    assert (replicas(world), list_sizes(world)) == (1, [])
    queues.jobs = 50
    await world.settle(30)
    assert replicas(world) == 5


@pytest.mark.parametrize("had_hpa", [False, True])
@scene(run)
async def test_a_scaledobject_from_0_4_keeps_its_replicas_and_scales_on(world: World, *, had_hpa: bool) -> None:
    item = scaled_object(advanced={"horizontalPodAutoscalerConfig": {"name": "web"}} if had_hpa else {})
    item["status"] = {"originalReplicaCount": 2, "lastActiveTime": rfc3339(world.host.clock.now())}
    world.api.put("scaledobjects", item)
    if had_hpa:
        hpa = autoscaler()
        hpa["spec"]["maxReplicas"] = 1
        hpa["metadata"]["labels"] = {"app.kubernetes.io/managed-by": "argosy-keda-scaler"}
        hpa["metadata"]["ownerReferences"] = [meta.owner_reference(world.api.all("scaledobjects")[0], block=False)]
        world.api.put(HPAS, hpa)
    queues = await start_controllers(world, replicas=6)
    await world.settle(40)
    queues.jobs = 90
    await world.settle(15)
    assert (list_sizes(world), len(world.api.all(HPAS)), status(world)["originalReplicaCount"]) == ([9], 1, 2)
