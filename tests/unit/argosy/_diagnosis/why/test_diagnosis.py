"""Test complete explanations: their text, their order, and the removal of duplicates."""

from unittest.mock import Mock

import pytest

from argosy._diagnosis.why import LogKey, Snapshot, unwell
from argosy._diagnosis.why.diagnosis import OLDER_NOTE
from argosy._diagnosis.why.step_references import StepReference
from argosy._kube.objects import meta
from tests.unit.argosy._diagnosis.why.objects import (
    NOW,
    build_object,
    crash_loop_status,
    deployment,
    explain_first,
    node,
    pod,
    running_status,
)


def test_identical_pod_failures_in_a_deployment_are_reported_once() -> None:
    logs = {LogKey("shop", "web-1-0", "app"): ["no database"]}
    assert str(
        explain_first(*deployment(crash_loop_status(1), crash_loop_status(1), running_status()), logs=logs)
    ).splitlines() == [
        "deployment/web in shop is unhealthy: 1 of 3 pods ready",
        "  No cause found; observed: pod/web-1-0 and 1 more: container app crashes with exit code 1 (general error)",
        "    state: waiting (CrashLoopBackOff), 3 restarts",
        "    log:",
        "    | no database",
        "    its pod's sockets, connections, lookups are unknown: they were not recorded for this moment",
        "  Next: read its full log",
        "    kubectl logs pod/web-1-0 -c app --previous -n shop",
    ]


def test_healthy_deployment_is_reported_healthy() -> None:
    assert str(explain_first(*deployment(running_status()))) == "deployment/web in shop is healthy: 1 of 1 pod ready"
    assert unwell(Snapshot([*deployment(running_status()), node()], now=NOW)) == []


def test_root_cause_comes_first_and_is_reported_once() -> None:
    elsewhere = pod("a", crash_loop_status(1), spec={"nodeName": "node-2"})
    objects = [elsewhere, *deployment(running_status(ready=False)), node(ready="Unknown"), node("node-2")]
    lost, web, crashed = unwell(Snapshot(objects, now=NOW), "shop")
    assert [each.subject for each in (lost, web, crashed)] == ["node/node-1", "deployment/web", "pod/a"]
    assert lost.findings[0].command == "argosy status"
    assert str(web).splitlines()[1:] == ["  Cause: node/node-1: its kubelet has stopped reporting status (see above)"]


def test_identical_failures_of_unowned_pods_are_reported_once() -> None:
    pods = [
        *(pod(name, crash_loop_status(1)) for name in "abc"),
        pod("d", crash_loop_status(1), container={"image": "other"}),
    ]
    found = unwell(Snapshot(pods, now=NOW))
    assert [(each.subject, each.findings[0].alike) for each in found] == [("pod/a", 2), ("pod/d", 0)]


def test_kind_filter_includes_owned_objects() -> None:
    snapshot = Snapshot(deployment(crash_loop_status(1)), now=NOW)
    assert [each.subject for each in unwell(snapshot, "shop", ["Pod"])] == ["pod/web-1-0"]
    assert unwell(snapshot, "other") == []


def test_the_work_grows_with_the_pods_and_not_with_their_square(monkeypatch: pytest.MonkeyPatch) -> None:
    def looks(workloads: int) -> int:
        objects = [node()]
        for name in map("web{}".format, range(workloads)):
            objects += deployment(*[crash_loop_status(1)] * 5, name=name)
            objects.append(build_object("Service", name, spec={"selector": {"app": name}, "ports": [{"port": 80}]}))
        with monkeypatch.context() as patch:
            patch.setattr(meta, "metadata", counted := Mock(side_effect=meta.metadata))
            assert len(unwell(Snapshot(objects, now=NOW))) == 2 * workloads
        return counted.call_count

    assert looks(40) < 4.2 * looks(10)


@pytest.mark.parametrize(
    ("used", "is_older"),
    [
        (StepReference("Deployment.apps", "shop", "web"), False),
        (StepReference("po", "shop", labels="app=web"), False),
        (StepReference("pods", "shop", labels="web=app"), True),
        (StepReference("service", "shop", "web"), True),
    ],
)
def test_an_object_that_a_test_has_used_is_not_called_older_than_it(used: StepReference, is_older: bool) -> None:
    (found,) = unwell(Snapshot(deployment(crash_loop_status(1)), now=NOW), since_s=NOW - 5, used=[used])
    assert (OLDER_NOTE in found.notes) == is_older
