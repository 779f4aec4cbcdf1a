"""Tests the values that spec changes try, and their order."""

import pytest

from argosy._faults.explore.core.checks.spec_changes import Change, list_changes


def vary(spec: dict, **schemas: dict) -> list[Change]:
    return list_changes({"spec": spec}, {"properties": {"spec": {"properties": schemas, "required": list(spec)}}})


@pytest.mark.parametrize(
    ("name", "value", "schema", "tried"),
    [
        ("replicas", 0, {}, [1]),
        ("replicas", 15, {"multipleOf": 5, "maximum": 20}, [20, 10]),
        ("port", 81, {}, [82]),
        ("web", {"replicas": 2}, {"required": ["replicas"]}, [3, 1]),
        ("workers", {"port": 81}, {"required": ["port"]}, [82]),
        ("port", 80, {"maximum": 80}, [79]),
        ("mode", "b", {"enum": ["", "a", "b", "c", "d"]}, ["a", "c"]),
        ("restartPolicy", "Always", {}, ["OnFailure"]),
        ("imagePullPolicy", "Always", {}, ["IfNotPresent"]),
        ("syncPolicy", "Always", {}, []),
        ("mode", "Fast", {"description": "The mode. One\nof `Fast`, `Safe`, or `Off`. More"}, ["Safe", "Off"]),
        ("title", "the", {"description": "One of the titles."}, ["thex"]),
        ("level", "info", {}, ["debug"]),
        ("memory", "127Mi", {}, ["128Mi"]),
        ("image", "db:1.9", {}, ["db:1.10"]),
        ("title", "a", {}, ["ax"]),
        ("script", "a\nb", {}, []),
        ("day", "2026-01-31", {"format": "date"}, []),
        ("selector", {"app": "a"}, {"required": ["app"]}, []),
    ],
)
def test_a_value_is_replaced_by_a_valid_neighbor(name: str, value: object, schema: dict, tried: list) -> None:
    assert [change.value for change in vary({name: value}, **{name: schema}) if not change.is_bad] == tried


@pytest.mark.parametrize(
    ("value", "schema", "bad"),
    [
        (1, {"minimum": -1}, [-1]),
        (1, {"minimum": 0}, []),
        (1, {"enum": [1]}, []),
        (0.5, {}, []),
        ("a", {"pattern": "a"}, []),
    ],
)
def test_a_bad_value_must_pass_the_schema(value: object, schema: dict, bad: list) -> None:
    assert [change.value for change in vary({"a": value}, a=schema) if change.is_bad] == bad


@pytest.mark.parametrize(
    ("name", "schema", "invented"),
    [
        ("mode", {"enum": ["a", "b", "c"], "default": "c"}, ["b"]),
        ("mode", {"enum": ["a", "b"], "default": "a"}, ["b"]),
        ("limits", {"type": "object"}, [{"cpu": "2"}]),
        ("limits", {"type": "object", "properties": {}}, []),
        ("tls", {"type": "boolean", "default": True}, [False]),
        ("size", {"type": "integer"}, [2]),
        ("size", {"type": "integer", "minimum": 5}, [6]),
        ("size", {"type": "number", "maximum": 1}, [1]),
        ("title", {"type": "string"}, ["explore"]),
        ("title", {"type": "string", "pattern": "a"}, []),
        ("className", {"type": "string"}, []),
        ("secretName", {"type": "string"}, ["explore-placeholder"]),
        ("secretRef", {"properties": {"optional": {"type": "boolean"}}}, []),
        ("args", {"type": "array", "items": {"type": "string"}}, [["explore"]]),
        ("args", {"type": "array", "items": {"type": "string", "enum": ["a"]}}, []),
        ("args", {"type": "array", "items": {"type": "integer"}}, []),
    ],
)
def test_a_missing_field_gets_a_plausible_value(name: str, schema: dict, invented: list) -> None:
    assert vary({}, **{name: schema}) == [Change(("spec", name), value, is_new=True) for value in invented]


@pytest.mark.parametrize(
    ("items", "schema", "results"),
    [
        ([], {}, []),
        ([1], {}, [[2]]),
        ([1, 5], {}, [[1], [2, 5]]),
        ([1, 5], {"minItems": 2}, [[2, 5]]),
        ([{"a": 1}, 5, 7], {"items": {"required": ["a"]}}, [[{"a": 1}, 5], [{"a": 2}, 5, 7]]),
    ],
)
def test_a_list_loses_its_last_item_and_has_its_first_changed(items: list, schema: dict, results: list) -> None:
    changes = [change for change in vary({"x": items}, x=schema) if not change.is_bad]
    assert [change.apply({"spec": {"x": items}})["spec"]["x"] for change in changes] == results


def test_switches_come_first_and_new_objects_are_entered_two_levels_deep() -> None:
    switch = {"type": "boolean"}
    nested = {}
    for _ in range(4):
        nested = {"properties": {"on": switch, "in": nested}}
    changes = vary({"a": 0.5, "b": True, "z": {"y": True}}, a={}, c=switch, d=nested)
    assert [".".join(change.path[1:]) for change in changes] == ["b", "a", "z.y", "z.y", "c", "d.on", "d.in.on"]
