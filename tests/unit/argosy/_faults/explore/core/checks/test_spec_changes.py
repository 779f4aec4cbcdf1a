"""Test which changes a sample and its schema lead to."""

import pytest

from argosy._faults.explore.core.checks.spec_changes import BAD_TEXT, Change, list_changes, split_update


@pytest.mark.parametrize(
    ("name", "value", "schema", "tried"),
    [
        ("metrics", True, {}, [None, False]),
        ("metrics", True, {"default": True}, [False]),
        ("metrics", None, {"type": "boolean"}, [True]),
        ("replicas", 3, {}, [None, 4, 2, -1]),
        ("replicas", 3, {"minimum": 3}, [None, 4]),
        ("mode", "a", {"enum": ["a", "b"]}, [None, "b"]),
        ("image", "db:8.0-slim", {}, [None, "db:8.1-slim", BAD_TEXT]),
        ("secretName", "key", {}, [None, BAD_TEXT]),
        ("labels", None, {"type": "object", "additionalProperties": {"type": "string"}}, [{"explore": "a"}]),
        ("tls", None, {"properties": {"enabled": {"type": "boolean"}}}, [True]),
        ("tls", None, {"properties": {"enabled": {"type": "boolean"}}, "required": ["key"]}, []),
        ("paused", False, {}, []),
        ("zone", "a", {"x-kubernetes-validations": [{"rule": "self == oldSelf"}]}, []),
        ("zone", "a", {"description": "It cannot be changed."}, []),
    ],
)
def test_a_field_gets_the_values_that_its_schema_allows(name: str, value: object, schema: dict, tried: list) -> None:
    obj = {"spec": {} if value is None else {name: value}}
    changes = list_changes(obj, {"properties": {"spec": {"properties": {name: schema}}}})
    assert [change.value for change in changes] == tried
    assert all(change.apply(obj) != obj for change in changes)


def test_an_update_is_split_into_fields_that_survive_a_point_id() -> None:
    obj = {"spec": {"labels": {"a.io/b~": "c", "0": "d"}, "ports": [1]}}
    new = {"spec": {"labels": {"0": "e"}, "ports": [1, 2]}}
    changes = split_update(obj, new)
    for change in changes:
        obj = Change.parse(*change.format()).apply(obj)
    assert (len(changes), obj) == (3, new)


def test_a_kind_without_a_spec_has_its_other_fields_changed() -> None:
    obj = {"kind": "App", "metadata": {"name": "web"}, "data": {"a": True}}
    assert list_changes(obj, {}) == [Change(("data", "a"), None), Change(("data", "a"), False)]
