"""Tests for choosing the Node that stands for a group's future nodes."""

from argosy.control_plane.autoscaler.nodes.cluster_state import GroupState
from argosy.control_plane.autoscaler.nodes.up.templates import TemplateChooser
from tests.unit.control_plane.autoscaler.nodes_world import SETTINGS, group, node


def choose(chooser: TemplateChooser, *ready: dict, cpu: str = "2") -> str:
    return chooser.choose({"g": GroupState(group("g", cpu=cpu), ready=list(ready))})["g"]["metadata"]["name"]


def test_a_departed_node_is_the_template_until_the_group_changes() -> None:
    chooser = TemplateChooser(SETTINGS)
    assert choose(chooser, node("a")) == choose(chooser) == "a"
    assert choose(chooser, cpu="8") == "template-g"


def test_a_node_that_outlives_a_change_is_not_remembered() -> None:
    chooser = TemplateChooser(SETTINGS)
    assert choose(chooser, node("a")) == choose(chooser, node("a"), cpu="8") == "a"
    assert choose(chooser, cpu="8") == "template-g"


def test_a_node_under_maintenance_is_avoided() -> None:
    chooser = TemplateChooser(SETTINGS)
    tainted = node("a", taints=[{"key": "maintenance", "effect": "NoSchedule"}])
    assert choose(chooser, tainted, node("b")) == "b"
    assert choose(chooser, tainted) == "a"
    assert choose(chooser, {**tainted, "spec": {**tainted["spec"], "unschedulable": True}}) == "template-g"
