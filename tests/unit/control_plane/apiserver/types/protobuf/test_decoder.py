"""Tests that protobuf bodies decode to the JSON that Go would write and never crash the decoder."""

import struct

import orjson
import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy._kube.api_types import messages
from argosy._kube.api_types.messages import FieldEncoding
from argosy._kube.objects.durations import format_go_duration_ns
from argosy._kube.objects.errors import ApiError
from argosy.control_plane.apiserver.types.decode.request_body import decode_body
from argosy.control_plane.apiserver.types.protobuf import MAGIC_PREFIX, ProtobufError, decode_envelope, encode
from argosy.control_plane.apiserver.types.protobuf.decoder import decode_message
from tests.unit.control_plane.apiserver.protobuf_writer import bytes_field, envelope, varint, varint_field


def test_deployment_decodes_to_its_json_form() -> None:
    deployment = {
        "metadata": {"name": "d", "labels": {"app": "x", "e": ""}},
        "spec": {
            "replicas": 0,
            "selector": {"matchLabels": {"app": "x"}},
            "template": {
                "metadata": {"labels": {"app": "x"}},
                "spec": {
                    "containers": [
                        {
                            "name": "c",
                            "args": ["", "a"],
                            "ports": [{"containerPort": 80}],
                            "resources": {"limits": {"cpu": "500m"}},
                            "livenessProbe": {"httpGet": {"path": "/", "port": "http"}, "periodSeconds": 3},
                            "securityContext": {"runAsUser": 0},
                        }
                    ],
                    "volumes": [
                        {"name": "a", "emptyDir": {}},
                        {"name": "b", "configMap": {"name": "cm", "optional": False}},
                    ],
                    "securityContext": {},
                },
            },
            "strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": "25%"}},
        },
    }
    sent = {"apiVersion": "apps/v1", "kind": "Deployment", **deployment}
    decoded = decode_body(encode(sent), "application/vnd.kubernetes.protobuf").obj
    assert decoded == sent
    assert list(decoded)[:2] == ["apiVersion", "kind"]


def test_times_bytes_and_other_special_types_decode_to_their_json_form() -> None:
    lease = bytes_field(
        2, varint_field(2, -1) + bytes_field(4, varint_field(1, 1_700_000_000) + varint_field(2, 123_456_789))
    )
    assert decode_envelope(envelope("coordination.k8s.io/v1", "Lease", lease))["spec"] == {
        "leaseDurationSeconds": -1,
        "renewTime": "2023-11-14T22:13:20.123456Z",
    }
    secret = bytes_field(2, bytes_field(1, "k") + bytes_field(2, b"\x00\xff")) + bytes_field(
        2, bytes_field(1, "empty")
    )
    assert decode_envelope(envelope("v1", "Secret", secret))["data"] == {"k": "AP8=", "empty": ""}
    revision = bytes_field(2, bytes_field(1, b'{"a":[1,null]}')) + varint_field(3, 7)
    assert decode_envelope(envelope("apps/v1", "ControllerRevision", revision)) == {
        "apiVersion": "apps/v1", "kind": "ControllerRevision", "data": {"a": [1, None]}, "revision": 7,
    }  # fmt: skip
    extra = bytes_field(1, "scopes") + bytes_field(2, bytes_field(1, "a") + bytes_field(1, "b"))
    review = bytes_field(2, bytes_field(3, "u") + bytes_field(5, extra))
    assert decode_envelope(envelope("authorization.k8s.io/v1", "SubjectAccessReview", review))["spec"] == {
        "user": "u",
        "extra": {"scopes": ["a", "b"]},
    }


@pytest.mark.parametrize("version", ["v1", "meta.k8s.io/v1", "apps/v1", "policy/v1"])
def test_delete_options_decode_under_any_api_version(version: str) -> None:
    raw = (
        varint_field(1, 0)
        + bytes_field(2, bytes_field(1, "uid-1"))
        + bytes_field(4, "Background")
        + bytes_field(5, "All")
    )
    assert decode_envelope(envelope(version, "DeleteOptions", raw)) == {
        "apiVersion": version,
        "kind": "DeleteOptions",
        "gracePeriodSeconds": 0,
        "preconditions": {"uid": "uid-1"},
        "propagationPolicy": "Background",
        "dryRun": ["All"],
    }


def test_unknown_fields_and_groups_are_skipped() -> None:
    group = varint(900 << 3 | 3) + varint_field(1, 5) + bytes_field(2, "x") + varint(900 << 3 | 4)
    raw = (
        varint_field(500, 1)
        + bytes_field(501, "x")
        + varint(502 << 3 | 5)
        + b"\0\0\0\0"
        + group
        + bytes_field(1, bytes_field(1, "n"))
    )
    assert decode_envelope(envelope("v1", "ConfigMap", raw))["metadata"] == {"name": "n"}


@pytest.mark.parametrize(
    ("body", "message"),
    [
        (b"nope", "does not appear to be a protobuf message"),
        (MAGIC_PREFIX, "Object 'Kind' is missing"),
        (MAGIC_PREFIX + b"\x0a\xff", "unexpected EOF"),
        (envelope("v1", "Nope", b""), 'no kind "Nope" is registered for version "v1"'),
        (envelope("example.org/v1", "Pod", b""), 'no kind "Pod" is registered for version "example.org/v1"'),
        (envelope("v1", "Pod", b"\x0f"), "illegal wireType 7"),
        (envelope("v1", "Pod", varint_field(1, 3)), "wrong wireType = 0 for field Pod.metadata"),
        (envelope("v1", "Pod", b"\x08" + b"\xff" * 11), "integer overflow"),
        (
            envelope("apps/v1", "ControllerRevision", bytes_field(2, bytes_field(1, b"{"))),
            "embedded object is not JSON",
        ),
    ],
)
def test_malformed_bodies_are_400(body: bytes, message: str) -> None:
    with pytest.raises(ApiError) as caught:
        decode_body(body, "application/vnd.kubernetes.protobuf", expected_kind="Pod")
    assert (caught.value.code, caught.value.reason) == (400, "BadRequest")
    assert message in caught.value.message


def test_nesting_is_bounded() -> None:
    raw = b""
    for _ in range(300):
        raw = varint(900 << 3 | 3) + raw + varint(900 << 3 | 4)
    with pytest.raises(ProtobufError, match="nested too deeply"):
        decode_envelope(envelope("v1", "Pod", raw))


_KINDS = [("v1", "Pod"), ("apps/v1", "Deployment"), ("v1", "Secret"), ("discovery.k8s.io/v1", "EndpointSlice")]


@given(st.sampled_from(_KINDS), st.binary(max_size=80))
def test_arbitrary_bytes_never_crash(kind: tuple[str, str], raw: bytes) -> None:
    try:
        assert decode_envelope(envelope(*kind, raw))["kind"] == kind[1]
    except ProtobufError:
        pass


@given(st.data())
def test_damaged_bodies_never_crash(data: st.DataObject) -> None:
    spec = {"containers": [{"name": "c", "image": "i"}]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p", "labels": {"a": "b"}}, "spec": spec}
    body = bytearray(encode(pod))
    for _ in range(data.draw(st.integers(1, 6))):
        body[data.draw(st.integers(4, len(body) - 1))] = data.draw(st.integers(0, 255))
    try:
        decode_envelope(bytes(body))
    except ProtobufError:
        pass


@pytest.mark.parametrize(
    ("name", "raw", "value"),
    [
        ("additionalProperties", varint_field(1, 1), True),
        ("additionalProperties", varint_field(1, 0), False),
        ("additionalProperties", b"", False),
        ("additionalProperties", varint_field(1, 1) + bytes_field(2, bytes_field(5, "string")), {"type": "string"}),
        ("additionalProperties", varint_field(1, 1) + bytes_field(2, b""), {}),
        ("items", bytes_field(1, bytes_field(5, "string")), {"type": "string"}),
        ("items", bytes_field(2, b"") + bytes_field(2, bytes_field(5, "string")), [{}, {"type": "string"}]),
        ("default", bytes_field(1, b"0"), 0),
        ("default", bytes_field(1, b'{"a":null}'), {"a": None}),
        ("x-kubernetes-preserve-unknown-fields", 0, False),
        ("maximum", struct.pack("<d", 3.0), 3),
        ("maximum", struct.pack("<d", 0.5), 0.5),
    ],
)
def test_json_schema_props_decode_to_the_json_that_go_writes(name: str, raw: bytes | int, value: object) -> None:
    message = messages.get_message("apiextensions.JSONSchemaProps")
    (number,) = (number for number, field in message.fields.items() if field.name == name)
    if isinstance(raw, int):
        written = varint_field(number, raw)
    elif message.fields[number].encoding is FieldEncoding.DOUBLE:
        written = varint(number << 3 | 1) + raw
    else:
        written = bytes_field(number, raw)
    found = decode_message(written, message)
    assert found == {name: value} and orjson.dumps(found) == orjson.dumps({name: value})


def test_non_finite_numbers_are_rejected() -> None:
    message = messages.get_message("apiextensions.JSONSchemaProps")
    with pytest.raises(ProtobufError, match="unsupported value"):
        decode_message(varint(9 << 3 | 1) + struct.pack("<d", float("inf")), message)


def test_durations_are_written_as_go_does() -> None:
    second = 1_000_000_000
    for nanoseconds, text in (
        (0, "0s"), (1, "1ns"), (1500, "1.5µs"), (150_000_000, "150ms"), (second, "1s"), (90 * second, "1m30s"),
        (3600 * second, "1h0m0s"), (3_723_500_000_000, "1h2m3.5s"), (-second, "-1s"),
    ):  # fmt: skip
        assert format_go_duration_ns(nanoseconds) == text
