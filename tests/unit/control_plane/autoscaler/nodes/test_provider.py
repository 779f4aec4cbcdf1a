"""Tests for rejecting invalid node groups from a provider."""

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.nodes.provider import NodeGroup, validate_group
from tests.unit.control_plane.autoscaler.nodes_world import node


@pytest.mark.parametrize(
    ("least", "most", "target", "said"),
    [
        (0, 5, -1, "its target size is -1"),
        (-2, 5, 0, "its minimum size is -2"),
        (5, 2, 0, "its minimum size 5 is above its maximum size 2"),
        (0, 5, float("nan"), "its target size is not an integer: nan"),
        (0, 10**7, 0, "its maximum size is 10000000"),
        (0, 5, True, "its target size is not an integer: True"),
    ],
)
def test_impossible_sizes(least: int, most: int, target: int, said: str) -> None:
    assert validate_group(NodeGroup("g", least, most, target, node("t"))) == said


@pytest.mark.parametrize(
    "template",
    [
        {},
        {"status": {"capacity": {"cpu": "NaN", "memory": "1Gi", "pods": "1"}}},
        {"status": {"capacity": {"cpu": "1", "memory": "-1", "pods": "1"}}},
        {"status": {"capacity": {"cpu": "1", "memory": "1Gi"}}},
        {"status": 3},
        {**node("t"), "spec": {"taints": [{"value": "x"}]}},
    ],
)
def test_impossible_templates(template: JsonObject) -> None:
    assert validate_group(NodeGroup("g", 0, 1, 0, template)).startswith("its template")
