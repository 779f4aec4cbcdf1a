"""Tests for resolving downward API field references."""

import pytest

from argosy.node_agent.pod_spec.field_refs import FieldError, field_value, resource_value
from tests.unit.node_agent.node_world import make_pod


def test_fields() -> None:
    pod = make_pod(annotations={"a": 'x"y'}, containers=[{"name": "main"}])
    pod["metadata"]["labels"] = {"b": "2", "a": "1"}
    assert field_value(pod, "metadata.labels['b']", (), ()) == "2"
    assert field_value(pod, "metadata.labels", (), ()) == 'a="1"\nb="2"'
    assert field_value(pod, "metadata.annotations", (), ()) == 'a="x\\"y"'
    assert field_value(pod, "status.podIPs", ("1.1.1.1", "fd::1"), ()) == "1.1.1.1,fd::1"
    with pytest.raises(FieldError):
        field_value(pod, "spec.containers", (), ())
    with pytest.raises(FieldError, match="container other not found"):
        resource_value(pod, {"containerName": "other", "resource": "limits.cpu"}, "", {})
