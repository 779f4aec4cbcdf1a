"""Test the accepted input, validation and immutability of Secrets and ConfigMaps."""

import base64

from tests.unit.argosy._kube.kinds.rules import create_errors, prepare_for_create, update_errors


def test_string_data_is_merged_into_data() -> None:
    obj = prepare_for_create("Secret", {"stringData": {"a": "hello", "b": "new"}, "data": {"b": "b2xk", "c": "Yw=="}})
    assert obj["type"] == "Opaque"
    assert "stringData" not in obj
    assert {key: base64.b64decode(value) for key, value in obj["data"].items()} == {
        "a": b"hello",
        "b": b"new",
        "c": b"c",
    }


def test_secret_and_config_map_rules() -> None:
    assert "data[a/b]" in create_errors("Secret", {"data": {"a/b": "YQ=="}})[0]
    assert create_errors("Secret", {"type": "kubernetes.io/tls"}) == [
        "data[tls.crt]: Required value",
        "data[tls.key]: Required value",
    ]
    assert update_errors("Secret", {"type": "b"}, {"type": "a"}) == ['type: Invalid value: "b": field is immutable']
    frozen = {"immutable": True, "data": {"a": "1"}}
    message = "Forbidden: field is immutable when `immutable` is set"
    for name in ("Secret", "ConfigMap"):
        assert update_errors(name, frozen, frozen) == []
        assert update_errors(name, {"data": {"a": "2"}}, frozen) == [f"immutable: {message}", f"data: {message}"]
    assert create_errors("ConfigMap", {"data": {"a": "x" * (1 << 20) + "y"}}) == [
        "[]: Too long: may not be more than 1048576 bytes"
    ]
    assert create_errors("ConfigMap", {"data": {"a": ""}, "binaryData": {"a": ""}}) == [
        'data[a]: Invalid value: "a": duplicate of key present in binaryData'
    ]
