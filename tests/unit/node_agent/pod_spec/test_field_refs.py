"""Tests for resolving downward API field references."""

import pytest

from argosy.node_agent.pod_spec.field_refs import DownwardApiError, resolve_field_ref, resolve_resource_field_ref
from tests.unit.node_agent.node_world import make_pod


def test_fields() -> None:
    pod = make_pod(annotations={"a": 'x"y'}, containers=[{"name": "main"}])
    pod["metadata"]["labels"] = {"b": "2", "a": "1"}
    assert resolve_field_ref(pod, "metadata.labels['b']", (), ()) == "2"
    assert resolve_field_ref(pod, "metadata.labels", (), ()) == 'a="1"\nb="2"'
    assert resolve_field_ref(pod, "metadata.annotations", (), ()) == 'a="x\\"y"'
    assert resolve_field_ref(pod, "status.podIPs", ("1.1.1.1", "fd::1"), ()) == "1.1.1.1,fd::1"
    with pytest.raises(DownwardApiError):
        resolve_field_ref(pod, "spec.containers", (), ())
    with pytest.raises(DownwardApiError, match="container other not found"):
        resolve_resource_field_ref(pod, {"containerName": "other", "resource": "limits.cpu"}, "", {})


def test_unprintable_characters_of_annotations_are_escaped() -> None:
    pod = make_pod(annotations={"a": "é\x1b\a\u00a0\\"})
    assert resolve_field_ref(pod, "metadata.annotations", (), ()) == r'a="é\x1b\a\u00a0\\"'
