"""Tests for the rarer branches of KEDA's scaling handler, its resolver and its HPA ownership rules."""

import pytest

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_keda import (
    PROMETHEUS,
    REDIS,
    authentication,
    get_condition,
    replicas,
    scaled_object,
    secret,
    start_controllers,
)
from tests.unit.control_plane.autoscaler.horizontal.test_controller import autoscaler
from tests.unit.control_plane.controllers.world import World, deployment, run

TRANSFER = {"scaledobject.keda.sh/transfer-hpa-ownership": "true"}


@scene(run)
async def test_one_failing_trigger_beside_an_active_one_is_a_partial_error(world: World) -> None:
    queues = await start_controllers(world, replicas=1)
    queues.jobs = 30
    world.api.put("scaledobjects", scaled_object(triggers=[REDIS, PROMETHEUS], pollingInterval=5))
    await world.settle(3)
    assert replicas(world) == 3 and get_condition(world, "Ready")[:2] == ("Unknown", "PartialTriggerError")
    queues.jobs = 0
    await world.settle(6)
    assert replicas(world) == 3 and get_condition(world, "Ready")[:2] == ("False", "TriggerError")


@scene(run)
async def test_transferred_hpa_is_owned_by_the_scaledobject_and_scales_on_its_triggers(world: World) -> None:
    queues = await start_controllers(world, replicas=1)
    queues.jobs = 50
    hpa = autoscaler()
    hpa["spec"] |= {"minReplicas": 1, "maxReplicas": 1}
    world.api.put("horizontalpodautoscalers", hpa)
    world.api.put("scaledobjects", scaled_object(notes=TRANSFER, maxReplicaCount=8))
    await world.settle(3)
    assert "must be specified by name" in get_condition(world, "Ready")[2] and replicas(world) == 1
    advanced = {"horizontalPodAutoscalerConfig": {"name": "web"}}
    world.api.change("scaledobjects", "default/web", {"spec": {"advanced": advanced}})
    await world.settle(3)
    (adopted,), (owner,) = world.api.all("horizontalpodautoscalers"), world.api.all("scaledobjects")
    assert meta.is_controlled_by(adopted, owner) and adopted["spec"]["maxReplicas"] == 8
    world.api.change("scaledobjects", "default/web", {"metadata": {"annotations": dict.fromkeys(TRANSFER)}})
    await world.settle(60)
    assert replicas(world) == 5 and get_condition(world, "Ready")[0] == "True"
    assert [metric["type"] for metric in adopted["spec"]["metrics"]] == ["External"]


@scene(run)
async def test_hpa_for_the_same_kind_in_another_group_is_no_conflict(world: World) -> None:
    await start_controllers(world, replicas=1)
    hpa = autoscaler()
    hpa["spec"]["scaleTargetRef"]["apiVersion"] = "example.com/v1"
    world.api.put("horizontalpodautoscalers", hpa)
    world.api.put("scaledobjects", scaled_object())
    await world.settle(3)
    assert get_condition(world, "Ready")[0] == "True"


def variables(*pairs: str) -> list[JsonObject]:
    return [dict(zip(("name", "value"), pair.split("="), strict=True)) for pair in pairs]


OPTIONAL = {"name": "absent", "optional": True}


@pytest.mark.parametrize(
    ("container", "password"),
    [
        ({"env": variables("A=a", "B=$(A)b", "C=$(B)c", "P=$(C)d")}, "abcd"),
        ({"env": variables("A=a", "P=$$(A) $(LATER) $(A)", "LATER=x")}, "$(A) $(LATER) a"),
        ({"env": variables("P=$(P)!"), "envFrom": [{"secretRef": {"name": "s"}}, {"secretRef": OPTIONAL}]}, "hush!"),
        ({"env": [*variables("P=a"), {"name": "P", "valueFrom": {"secretKeyRef": {**OPTIONAL, "key": "P"}}}]}, "a"),
        ({"env": [{"name": "P", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}]}, ""),
        ({}, ""),
    ],
)
@scene(run)
async def test_environment_is_resolved_in_order(world: World, *, container: JsonObject, password: str) -> None:
    made = deployment(replicas=0)
    made["spec"]["template"]["spec"]["containers"][0] |= container
    world.api.put("deployments", made)
    world.api.put("secrets", secret("s", P="hush"))
    queues = await start_controllers(world)
    trigger = {
        "type": "redis",
        "metadata": {"address": "redis.default:6379", "listName": "a", "passwordFromEnv": "P"},
    }
    world.api.put("scaledobjects", scaled_object(triggers=[trigger]))
    await world.settle(3)
    assert (get_condition(world, "Ready")[0], queues.password) == ("True", password)


@pytest.mark.parametrize(
    ("reference", "source", "note"),
    [("a", "s", "the Secret s has no key user"), ("a", "t", 'secrets "t" not found'), ("b", "s", "b not found")],
)
@scene(run)
async def test_missing_authentication_values_are_empty_and_named(
    world: World, *, reference: str, source: str, note: str
) -> None:
    queues = await start_controllers(world)
    queues.jobs = 20
    world.api.put("secrets", secret("s", P="hush"))
    references = [{"parameter": "username", "name": source, "key": "user"}]
    world.api.put("triggerauthentications", authentication("a", secretTargetRef=references))
    await world.settle(1)
    trigger = {**REDIS, "authenticationRef": {"name": reference}}
    world.api.put("scaledobjects", scaled_object(triggers=[trigger], pollingInterval=5))
    await world.settle(3)
    assert replicas(world) == 2 and note in get_condition(world, "Ready")[2]
    queues.jobs = None
    await world.settle(6)
    assert get_condition(world, "Ready")[0] == "False" and note in get_condition(world, "Ready")[2]
