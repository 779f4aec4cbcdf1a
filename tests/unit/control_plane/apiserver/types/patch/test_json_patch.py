"""Tests for JSON patch and for `parse_patch`, which parses every patch type."""

from typing import Any

import orjson
import pytest

from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.meta import copy
from argosy.control_plane.apiserver.types.patch import JSON_PATCH, MERGE_PATCH, STRATEGIC_MERGE_PATCH, parse_patch
from argosy.control_plane.apiserver.types.patch.json_patch import MAX_OPERATIONS
from argosy.control_plane.apiserver.types.schema import DefinitionCatalog, SchemaRegistry

POD = SchemaRegistry(DefinitionCatalog.load()).for_kind("", "v1", "Pod")
Obj = dict[str, Any]


def _json(obj: Obj, *operations: Any) -> Obj:
    return parse_patch(JSON_PATCH, orjson.dumps(operations), POD).apply(obj)


def _refusal(content_type: str, body: bytes, obj: Obj | None = None) -> ApiError:
    with pytest.raises(ApiError) as caught:
        parse_patch(content_type, body, POD).apply(obj or {})
    return caught.value


def test_json_patch_operations_apply_without_mutating_the_input() -> None:
    live = {"metadata": {"labels": {"a": "1"}}, "spec": {"l": [1, 2, 3]}}
    before = copy(live)
    result = _json(
        live,
        {"op": "test", "path": "/metadata/labels/a", "value": "1"},
        {"op": "add", "path": "/metadata/labels/b~1c", "value": "2"},
        {"op": "replace", "path": "/metadata/labels/a", "value": "9"},
        {"op": "remove", "path": "/spec/l/0"},
        {"op": "add", "path": "/spec/l/-", "value": 4},
        {"op": "copy", "from": "/spec/l", "path": "/spec/m"},
        {"op": "move", "from": "/spec/m", "path": "/spec/n"},
        {"op": "test", "path": "/spec/absent", "value": None},
        {"op": "replace", "path": "/spec/new", "value": True},
    )
    assert result == {
        "metadata": {"labels": {"a": "9", "b/c": "2"}},
        "spec": {"l": [2, 3, 4], "n": [2, 3, 4], "new": True},
    }
    assert live == before


@pytest.mark.parametrize(
    "operation",
    [
        {"op": "remove", "path": "/spec/x"},
        {"op": "replace", "path": "/spec/l/7", "value": 1},
        {"op": "replace", "path": "/a/b", "value": 1},
        {"op": "add", "path": "/a/b", "value": 1},
        {"op": "add", "path": "/spec/l/9", "value": 1},
        {"op": "add", "path": "/spec/l/01", "value": 1},
        {"op": "add", "path": "no-slash", "value": 1},
        {"op": "test", "path": "/spec/l/0", "value": True},
        {"op": "test", "path": "/spec/l", "value": [1.5]},
        {"op": "test", "path": "/a/b", "value": None},
        {"op": "test", "path": "/spec/l/7", "value": None},
        {"op": "copy", "from": "/nope", "path": "/x"},
        {"op": "move", "from": "/spec", "path": "/spec/l/0"},
        {"op": "replace", "path": "", "value": 5},
        {"op": "add"},
        {},
    ],
)
def test_operations_that_do_not_apply_are_422(operation: Obj) -> None:
    error = _refusal(JSON_PATCH, orjson.dumps([operation]), {"spec": {"l": [1]}})
    assert (error.code, error.reason) == (422, "Invalid")
    assert error.message == "the server rejected our request due to an error in our request"
    assert error.status["details"]["causes"][0]["message"]


@pytest.mark.parametrize(
    "body",
    [b"{}", b"[1]", b'[{"op":"add","path":"/a"}]', b'[{"op":"fly","path":"/a"}]', b"[",
     b'[{"op":"move","path":"/a","from":1}]', b"[" * 1000],
)  # fmt: skip
def test_malformed_json_patches_are_400(body: bytes) -> None:
    error = _refusal(JSON_PATCH, body)
    assert error.code == 400
    assert error.message.startswith("error decoding patch: ")


def test_operation_count_and_copy_growth_are_limited() -> None:
    many = orjson.dumps([{"op": "test", "path": "/a", "value": 1}] * (MAX_OPERATIONS + 1))
    assert _refusal(JSON_PATCH, many).code == 413
    doubling = [{"op": "copy", "from": "/a", "path": f"/a/k{index}"} for index in range(40)]
    error = _refusal(JSON_PATCH, orjson.dumps(doubling), {"a": {"x": "y" * 1000}})
    assert "exceeds the limit" in error.status["details"]["causes"][0]["message"]


def test_patch_parsing_reports_strict_errors_and_rejects_wrong_types() -> None:
    patch = parse_patch(JSON_PATCH, b'[{"op":"remove","path":"/a","why":1}]', POD)
    assert patch.strict_errors == ['json patch unknown field "[0].why"']
    assert parse_patch(MERGE_PATCH, b'{"a":1,"a":2}', POD).strict_errors == ['duplicate field "a"']
    assert _refusal(MERGE_PATCH, b"[]").code == 400
    assert _refusal(STRATEGIC_MERGE_PATCH, b"3").code == 400
    assert _refusal("application/json", b"{}").code == 415


@pytest.mark.parametrize(
    ("operation", "after"),
    [
        ({"op": "add", "path": "/l/-1", "value": 9}, [1, 2, 3, 9]),
        ({"op": "add", "path": "/l/-4", "value": 9}, [9, 1, 2, 3]),
        ({"op": "remove", "path": "/l/-1"}, [1, 2]),
        ({"op": "replace", "path": "/l/-3", "value": 9}, [9, 2, 3]),
        ({"op": "test", "path": "/l/-1", "value": 3}, [1, 2, 3]),
        ({"op": "copy", "from": "/l/-2", "path": "/l/-1"}, [1, 2, 3, 2]),
        ({"op": "move", "from": "/l/-2", "path": "/l/-3"}, [2, 1, 3]),
        ({"op": "move", "from": "/m/-1/-1", "path": "/l/-1"}, [1, 2, 3, 7]),
    ],
)
def test_a_negative_index_counts_from_a_lists_end(operation: Obj, after: list[int]) -> None:
    assert _json({"l": [1, 2, 3], "m": [{}, {"-1": 7}]}, operation)["l"] == after
    assert _refusal(JSON_PATCH, b'[{"op": "remove", "path": "/l/-2"}]', {"l": [1]}).code == 422
