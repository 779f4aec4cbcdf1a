"""Whole explanations: their text, their order, and what is told once."""

from __future__ import annotations

from argosy.why import LogKey, Snapshot, unwell
from tests.unit.argosy.why.objects import NOW, crashing, deployment, node, pod, running, told


def test_a_deployment_tells_its_like_pods_once() -> None:
    logs = {LogKey("shop", "web-1-0", "app"): ["sh: serve: not found"]}
    assert str(told(*deployment(crashing(127), crashing(127), running()), logs=logs)).splitlines() == [
        "deployment/web in shop is not well: 1 of 3 pods ready",
        "  Cause: pod/web-1-0 and 1 more like it: container app crashes with exit code 127 (command not found)",
        "    state: waiting (CrashLoopBackOff), 3 restarts",
        "    log:",
        "    | sh: serve: not found",
        "  Next: read its whole log",
        "    kubectl logs pod/web-1-0 -c app --previous -n shop",
    ]


def test_what_is_well_is_said_to_be() -> None:
    assert str(told(*deployment(running()))) == "deployment/web in shop is well: 1 of 1 pod ready"
    assert unwell(Snapshot([*deployment(running()), node()], now=NOW)) == []


def test_the_root_cause_comes_first_and_is_told_once() -> None:
    elsewhere = pod("a", crashing(1), spec={"nodeName": "node-2"})
    objects = [elsewhere, *deployment(running(ready=False)), node(ready="Unknown"), node("node-2")]
    lost, web, crashed = unwell(Snapshot(objects, now=NOW), "shop")
    assert [each.subject for each in (lost, web, crashed)] == ["node/node-1", "deployment/web", "pod/a"]
    assert lost.findings[0].command == "argosy status"
    assert str(web).splitlines()[1:] == ["  Cause: node/node-1: it has stopped reporting (see above)"]
