"""Nodes that take or run no pods."""

from __future__ import annotations

from tests.unit.argosy.why.objects import condition, node, pod, told


def test_one_that_says_it_is_not_ready() -> None:
    explanation = told(node(ready="False"), pod(), cluster="two")
    assert explanation.summary == "NotReady, with 1 pod on it"
    assert explanation.findings[0].command == "argosy logs node-1/agent --tail 20 --name two"


def test_one_under_pressure_and_cordoned() -> None:
    pressed = node("node-1", "True", condition("DiskPressure", message="low"), spec={"unschedulable": True})
    pressure, cordon = told(pressed).findings
    assert (pressure.cause, pressure.evidence) == (
        "it is short of disk space",
        ("DiskPressure has been True for 30s: low",),
    )
    assert cordon.command == "kubectl uncordon node-1"
