"""Tests for ScaledObjects with a scaling formula, against an in-memory API."""

from typing import Any

import pytest

from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_keda import (
    REDIS,
    get_condition,
    replicas,
    scaled_object,
    start_controllers,
)
from tests.unit.control_plane.controllers.world import World, run

TRIGGERS = [
    {"type": "redis", "name": name, "metadata": {"address": "redis.default:6379", "listName": name}} for name in "ab"
]


def with_formula(formula: str, activation: str = "", **spec: Any) -> JsonObject:
    modifiers = {"formula": formula, "target": "2", "activationTarget": activation}
    return scaled_object(
        **{"triggers": TRIGGERS, "pollingInterval": 10, "advanced": {"scalingModifiers": modifiers}, **spec}
    )


@scene(run)
async def test_formula_alone_decides_activation_and_replicas(world: World) -> None:
    queues = await start_controllers(world)
    queues.lengths_by_name = {"a": 100, "b": 98}
    world.api.put("scaledobjects", with_formula("a - b", activation="2"))
    await world.settle(3)
    assert replicas(world) == 0 and get_condition(world, "Active")[0] == "False"
    queues.lengths_by_name["b"] = 93
    await world.settle(15)
    assert replicas(world) == 4 and get_condition(world, "Active")[0] == "True"


@scene(run)
async def test_trigger_past_its_failure_threshold_is_nil_in_the_formula(world: World) -> None:
    queues = await start_controllers(world, replicas=1)
    queues.lengths_by_name = {"a": None, "b": 6}
    fallback = {"failureThreshold": 1, "replicas": 9, "behavior": "scalingModifiers"}
    world.api.put("scaledobjects", with_formula("a ?? b", fallback=fallback))
    await world.settle(3)
    assert replicas(world) == 1, "held until the threshold"
    await world.settle(15)
    assert replicas(world) == 3
    queues.lengths_by_name["b"] = None
    await world.settle(45)
    assert replicas(world) == 9


@scene(run)
async def test_static_fallback_replaces_the_whole_formula(world: World) -> None:
    queues = await start_controllers(world, replicas=1)
    queues.lengths_by_name = {"a": None, "b": 60}
    world.api.put("scaledobjects", with_formula("a + b", fallback={"failureThreshold": 0, "replicas": 5}))
    await world.settle(18)
    assert replicas(world) == 5 and get_condition(world, "Fallback")[0] == "True"


@pytest.mark.parametrize(
    ("item", "problem"),
    [
        (with_formula("a / b"), "formula: the metric value nan is not a number or out of range"),
        (with_formula("nil"), "formula evaluates to nil and spec.fallback is not set"),
        (with_formula("c"), "formula: unknown name c; the triggers are: a, b"),
        (with_formula("1", triggers=[REDIS]), "spec.triggers[0].name is required"),
        (with_formula("1", activation="few"), "activationTarget must be a number"),
    ],
)
@scene(run)
async def test_formula_error_leaves_replicas_unchanged(world: World, *, item: JsonObject, problem: str) -> None:
    await start_controllers(world, replicas=3)
    world.api.put("scaledobjects", item)
    await world.settle(3)
    assert get_condition(world, "Ready")[0] == "False" and problem in get_condition(world, "Ready")[2]
    assert replicas(world) == 3
