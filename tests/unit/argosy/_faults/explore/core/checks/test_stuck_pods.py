"""Test that an operator is not blamed for what it leaves undone while a sample's pods cannot start."""

import pytest

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.checks.clean_run import find_clean_doubts, plan_clean_points
from argosy._faults.explore.core.checks.planning import plan_checks
from argosy._faults.explore.core.trace import Call, Edit, Ref, Trace
from tests.unit.argosy._faults.explore.core.traces import make, ref, ref_of, trace_of

UNSCHEDULABLE = {"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "message": "no TPU"}]}
READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
NO_PODS = {"conditions": [{"type": "ReplicaFailure", "status": "True", "message": "exceeded quota"}]}


def run(kind: str, spec: dict, status: dict, *, is_owned: bool = True, other: dict | None = None) -> Trace:
    """Return a run with the Apps `web` and `db`, in which `web` has a child and reports an error."""
    apps = [make("App", "web", spec={"on": True}, status={"phase": "Degraded"})]
    apps.append(make("App", "db", spec=other or {"off": True}))
    owners = {"ownerReferences": [{"uid": apps[0]["metadata"]["uid"]}] * is_owned}
    write = Call(1, "patch", ref("App", "web"), "status", is_change=True)
    trace = trace_of(apps, calls=[write])
    child = Ref(kind, "pods" if kind == "Pod" else f"{kind.lower()}s.apps", "default", "child")
    trace.steps[1].objects.append((child, make(kind, "child", owners, spec=spec, status=status)))
    trace.edits = [Edit("create", 1, ref_of(app), app) for app in apps]
    return trace


def list_changed(trace: Trace, *ignored: str) -> set[str]:
    return {
        point.name for point in plan_checks(Baseline([trace], ignored), has_upgrade=False) if point.check == "spec"
    }


@pytest.mark.parametrize(
    ("kind", "spec", "status", "reason"),
    [
        ("Pod", {"restartPolicy": "Always"}, UNSCHEDULABLE, "no TPU"),
        ("Pod", {"restartPolicy": "Never"}, UNSCHEDULABLE, "no TPU"),
        ("ReplicaSet", {"replicas": 1}, NO_PODS, "exceeded quota"),
        ("StatefulSet", {"replicas": 1}, {"observedGeneration": 1}, "it has no pods"),
    ],
)
def test_a_sample_whose_pods_cannot_start_is_a_doubt(kind: str, spec: dict, status: dict, reason: str) -> None:
    trace = run(kind, spec, status)
    assert list_changed(trace) == {"db"}
    assert not plan_clean_points(Baseline([trace]), has_assertions=False)
    assert reason in find_clean_doubts(Baseline([trace]))[-1].reason
    assert list_changed(trace, "Pod") == {"web", "db"}


@pytest.mark.parametrize(
    ("kind", "spec", "status"),
    [
        ("Pod", {"restartPolicy": "Always"}, READY),
        ("Pod", {"restartPolicy": "Never"}, {"phase": "Succeeded"}),
        ("StatefulSet", {"replicas": 0}, {"observedGeneration": 1}),
        ("StatefulSet", {"replicas": 1}, {}),  # Its controller is disabled.
    ],
)
def test_other_samples_are_tested(kind: str, spec: dict, status: dict) -> None:
    trace = run(kind, spec, status)
    assert list_changed(trace) == {"web", "db"}
    assert [point.fault for point in plan_clean_points(Baseline([trace]), has_assertions=False)] == ["error-status"]


def test_a_sample_may_wait_for_a_pod_without_an_owner_or_for_a_sample_that_it_names() -> None:
    spec = {"restartPolicy": "Always"}
    assert not list_changed(run("Pod", spec, UNSCHEDULABLE, is_owned=False))
    assert not list_changed(run("Pod", spec, UNSCHEDULABLE, other={"off": True, "appRef": {"name": "web"}}))
