"""Tests that protobuf encoding matches upstream byte for byte and round-trips through the decoder."""

import base64
import json
import os
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy._kube.api_types import messages
from argosy._kube.api_types.messages import FieldEncoding, Message, ProtoField, json_fields
from argosy._kube.kinds import BUILTIN_KINDS
from argosy.control_plane.apiserver.state.resources import ResourceRegistry
from argosy.control_plane.apiserver.types.protobuf import (
    ProtobufError,
    decode_envelope,
    encode,
    encode_list_parts,
    encode_raw,
    encode_watch_event,
    scalars,
    wrap_list_item,
)
from argosy.control_plane.apiserver.types.protobuf.encoder import MAX_CACHED_PLANS

UPSTREAM_RESPONSES_PATH = os.path.join(os.path.dirname(__file__), "protobuf_answers.jsonl")
"""One object per line, as kube-apiserver 1.36.2 returns it in JSON and in protobuf."""
KINDS = sorted({(served.api_version, served.kind.kind) for served in ResourceRegistry(BUILTIN_KINDS).all()})


def _upstream_responses() -> list[tuple[dict[str, Any], bytes]]:
    with open(UPSTREAM_RESPONSES_PATH) as file:
        lines = [json.loads(line) for line in file]
    return [(line["object"], base64.b64decode(line["protobuf"])) for line in lines]


@pytest.mark.parametrize(
    ("obj", "wanted"), [pytest.param(*each, id=each[0]["kind"]) for each in _upstream_responses()]
)
def test_encoded_bytes_match_upstream(obj: dict[str, Any], wanted: bytes) -> None:
    assert encode(obj) == wanted
    assert encode(decode_envelope(wanted)) == wanted


def test_encoded_lists_and_watch_frames_match_upstream() -> None:
    items = [encode_raw({"metadata": {}}, "v1", "Binding")]
    listed = b"".join(
        encode_list_parts("v1", "PodList", {"resourceVersion": "248"}, list(map(wrap_list_item, items)))
    )
    assert listed.hex(" ").startswith("6b 38 73 00 0a 0d 0a 02 76 31 12 07 50 6f 64 4c 69 73 74 12")
    assert b"\x0a\x09\x0a\x00\x12\x03248\x1a\x00\x12" in listed
    bookmark = {
        "kind": "Secret",
        "apiVersion": "v1",
        "metadata": {"resourceVersion": "614", "annotations": {"k8s.io/initial-events-end": "true"}},
    }
    assert encode_watch_event("BOOKMARK", encode(bookmark)) == base64.b64decode(
        "AAAAYAoIQk9PS01BUksSVApSazhzAAoMCgJ2MRIGU2VjcmV0EjoKNgoAEgAaACIAKgAyAzYxNDgAQgBiIQoZazhzLmlvL2luaXRpYWwtZXZl"
        "bnRzLWVuZBIEdHJ1ZRoAGgAiAA=="
    )


def test_null_fields_encode_like_absent_ones() -> None:
    nulls = {"data": None, "metadata": {"name": "a", "labels": None, "creationTimestamp": None}, "immutable": None}
    config = {"apiVersion": "v1", "kind": "ConfigMap"}
    assert encode({**config, **nulls}) == encode({**config, "metadata": {"name": "a"}})


def test_unregistered_kind_or_mistyped_object_cannot_be_encoded() -> None:
    with pytest.raises(ProtobufError, match=r'no kind "Tab" is registered for version "example.org/v1"'):
        encode({"apiVersion": "example.org/v1", "kind": "Tab", "metadata": {}})
    with pytest.raises(ProtobufError, match="Pod of v1 does not match its schema"):
        encode({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": 5}})


def test_encoding_is_unchanged_when_the_plan_cache_overflows() -> None:
    """The cache holds a limited number of shapes. Unknown fields create new shapes but are not encoded."""
    plain = encode({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}})
    for number in range(MAX_CACHED_PLANS + 10):
        shape = {"apiVersion": "v1", "kind": "Secret", f"x{number}": 1, "metadata": {"name": "a"}}
        assert encode(shape) == plain


_TEXT = st.text(alphabet="abcé", min_size=1, max_size=4)
_FREE = st.recursive(
    st.integers(-5, 5) | _TEXT | st.booleans(),
    lambda inner: st.lists(inner | st.none(), max_size=2) | st.dictionaries(_TEXT, inner | st.none(), max_size=2),
    max_leaves=4,
)
"""A strategy for embedded JSON, excluding a top-level null, which means unset."""


def _deferred(
    make: Callable[[Message, int], st.SearchStrategy[Any]], field: ProtoField, depth: int
) -> st.SearchStrategy[Any]:
    """Defer building a strategy until it is drawn, because schemas nest recursively in many fields."""
    return st.deferred(lambda: make(messages.get_message(field.message_type), depth))


def _choices(message: Message, depth: int) -> st.SearchStrategy[Any]:
    """Return a strategy for a union message, whose JSON form is just one of its fields."""
    options: list[st.SearchStrategy[Any]] = []
    for field in message.fields.values():
        if field.encoding is FieldEncoding.MESSAGE:
            one = _values(messages.get_message(field.message_type), depth)
        else:
            one = st.booleans() if field.encoding is FieldEncoding.BOOL else _TEXT
        options.append(st.lists(one, min_size=1, max_size=2) if field.repeated else one)
    return st.one_of(options)


_TIMES = st.sampled_from(["2026-01-02T03:04:05Z", "1969-12-31T23:59:59Z", "2400-02-29T00:00:00Z"])
_PLAIN: dict[FieldEncoding, st.SearchStrategy[Any]] = {
    FieldEncoding.RAW: _FREE,
    FieldEncoding.DOUBLE: st.floats(-1e9, 1e9) | st.integers(-5, 5),
    FieldEncoding.STRING: _TEXT,
    FieldEncoding.BYTES: st.binary(min_size=1, max_size=4).map(lambda data: base64.b64encode(data).decode()),
    FieldEncoding.QUANTITY: st.sampled_from(["1", "500m", "1Gi"]),
    FieldEncoding.INT_OR_STRING: st.integers(-5, 5) | _TEXT,
    FieldEncoding.TIME: _TIMES,
    FieldEncoding.MICRO_TIME: _TIMES.map(lambda text: text.replace("Z", ".000120Z")),
    FieldEncoding.STRINGS: st.lists(_TEXT, max_size=2),
}


def _value(field: ProtoField, depth: int) -> st.SearchStrategy[Any] | None:
    """Return a strategy for a field's value. Non-pointer scalars exclude zero, which Go treats as absent."""
    match field.encoding:
        case FieldEncoding.MESSAGE if depth == 0:
            return None
        case FieldEncoding.MESSAGE if messages.get_message(field.message_type).is_union:
            return _deferred(_choices, field, depth - 1)
        case FieldEncoding.MESSAGE:
            inner = _deferred(_values, field, depth - 1)
            return inner if field.is_pointer or field.repeated or field.is_map else inner.filter(bool)
        case FieldEncoding.BOOL:
            return st.booleans() if field.is_pointer else st.just(True)
        case FieldEncoding.INT32 | FieldEncoding.INT64:
            most = 1 << (31 if field.encoding is FieldEncoding.INT32 else 63)
            return st.integers(-most, most - 1).filter(lambda number: field.is_pointer or number != 0)
    return _PLAIN[field.encoding]


def _values(message: Message, depth: int) -> st.SearchStrategy[dict[str, Any]]:
    """Return a strategy for the JSON objects that Go would write for a message."""
    parts: dict[str, st.SearchStrategy[Any]] = {}
    for field in json_fields(message):
        inner = _value(field, depth)
        if inner is None:
            continue
        if field.is_map:
            inner = st.dictionaries(_TEXT, inner, min_size=1, max_size=2)
        elif field.repeated:
            inner = st.lists(inner, min_size=1, max_size=2)
        parts[field.name] = inner
    chosen = st.lists(st.sampled_from(sorted(parts)), max_size=3, unique=True) if parts else st.just([])
    return chosen.flatmap(lambda names: st.fixed_dictionaries({name: parts[name] for name in names}))


def _with_go_zero_values(value: Any, message: Message) -> Any:
    """Add the zero values that Go always writes for non-pointer Quantity and IntOrString fields."""
    if message.is_union or not isinstance(value, dict):
        return value
    result = dict(value)
    for field in json_fields(message):
        by_value = not (field.is_pointer or field.repeated or field.is_map)
        if by_value and field.encoding in (FieldEncoding.QUANTITY, FieldEncoding.INT_OR_STRING):
            result.setdefault(field.name, "0" if field.encoding is FieldEncoding.QUANTITY else 0)
        elif field.encoding is FieldEncoding.MESSAGE and (by_value or field.name in value):
            inner, held = messages.get_message(field.message_type), value.get(field.name, {})
            if field.is_map:
                result[field.name] = {key: _with_go_zero_values(item, inner) for key, item in held.items()}
            elif field.repeated:
                result[field.name] = [_with_go_zero_values(item, inner) for item in held]
            elif (whole := _with_go_zero_values(held, inner)) or field.name in value:
                result[field.name] = whole
    return result


@given(st.data())
def test_objects_round_trip_through_protobuf(data: st.DataObject) -> None:
    version, kind = data.draw(st.sampled_from(KINDS))
    message = messages.message_for_kind(version, kind)
    assert message is not None
    obj = {"apiVersion": version, "kind": kind, **data.draw(_values(message, 3))}
    written = encode(obj)
    decoded = decode_envelope(written)
    assert decoded == {**_with_go_zero_values(obj, message), "apiVersion": version, "kind": kind}
    assert encode(decoded) == written


@given(st.data())
def test_crd_schemas_round_trip_through_protobuf(data: st.DataObject) -> None:
    message = messages.get_message("apiextensions.JSONSchemaProps")
    schema = data.draw(_values(message, 3))
    version = {"name": "v1", "served": True, "schema": {"openAPIV3Schema": schema}}
    crd = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "a.b.c"},
        "spec": {"group": "b.c", "versions": [version]},
    }
    assert decode_envelope(encode(crd)) == crd


def test_the_pods_of_a_workload_share_the_encoding_of_their_template(monkeypatch: pytest.MonkeyPatch) -> None:
    def pod(name: str, cpu: str) -> dict[str, Any]:
        containers = [{"name": name, "resources": {"requests": {"cpu": cpu}}}]
        return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {"containers": containers}}

    quantities, wrap = [], scalars.length_delimited
    monkeypatch.setattr(scalars, "length_delimited", lambda at, data: quantities.append(data) or wrap(at, data))
    for name, cpu in (("a", "7001m"), ("b", "7001m"), ("c", "7002m")):
        (container,) = decode_envelope(encode(pod(name, cpu)))["spec"]["containers"]
        assert (container["name"], container["resources"]) == (name, {"requests": {"cpu": cpu}})
    assert [data for data in quantities if data.endswith(b"m")] == [b"7001m", b"7002m"]


@pytest.mark.parametrize("argument", ["-v", "kube-api-access-aaaaa", '"name":"kube-api-access-aaaaa"'])
def test_pods_that_share_an_encoding_keep_their_own_token_volumes(argument: str) -> None:
    for name in ("kube-api-access-aaaaa", "kube-api-access-bbbbb", "kube-api-access-aaaaa", "other"):
        container = {"name": "c", "args": [argument], "volumeMounts": [{"name": name, "mountPath": "/token"}]}
        spec = {"containers": [container, container], "volumes": [{"name": name}]}
        found = decode_envelope(encode({"apiVersion": "v1", "kind": "Pod", "metadata": {}, "spec": spec}))["spec"]
        assert found["volumes"] == spec["volumes"]
        assert [{key: each[key] for key in container} for each in found["containers"]] == spec["containers"]
