"""Test what counts as a problem of a run without faults, and what a correct operator could not avoid."""

import pytest

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.checks.clean_run import (
    Problem,
    are_probes,
    describe_work,
    find_clean_doubts,
    plan_clean_points,
)
from argosy._faults.explore.core.checks.kopf_handlers import find_abandoned_handlers
from argosy._faults.explore.core.checks.misspellings import read_unknown_fields
from argosy._faults.explore.core.checks.planning import plan_checks
from argosy._faults.explore.core.trace import Call, Edit, Effect, Ref, Trace
from tests.unit.argosy._faults.explore.core.traces import make, ref, trace_of

APP = ref("App", "web")
SERVICE = ref("Service", "web")
WRITE = Call(1, "patch", APP, "status", is_change=True)
INVALID = Call(1, "update", SERVICE, code=422, message="field is immutable")
DENIAL = 'User "op" cannot list resource "namespaces"'


def check(trace: Trace, *ignored: str) -> list[str]:
    baseline = Baseline([trace], ignored)
    faults = [point.fault for point in plan_clean_points(baseline, has_assertions=False)]
    return faults + ["doubt"] * len(find_clean_doubts(baseline))


def condition(name: str, status: str, message: str = "") -> dict:
    return {"conditions": [{"type": name, "status": status, "message": message}]}


@pytest.mark.parametrize(
    ("calls", "found"),
    [
        ([INVALID], ["rejected"]),
        ([INVALID, Call(1, "get", SERVICE)], ["rejected"]),
        ([INVALID, Call(1, "delete", SERVICE, is_change=True)], []),
        ([Call(1, "create", SERVICE, code=403, message="namespace a is being terminated")], []),
        ([Call(1, "create", SERVICE, code=403, message=DENIAL)], ["denied"]),
        ([Call(1, "create", SERVICE, code=403, message=DENIAL), Call(2, "create", SERVICE)], []),
        ([Call(1, "create", SERVICE, code=409)], []),
        ([Call(1, "create", SERVICE, code=422, message="provided port is already allocated")], []),
    ],
)
def test_a_refusal_counts_unless_the_operator_works_around_it(calls: list[Call], found: list[str]) -> None:
    assert check(trace_of([make("Service", "web")], [], calls=calls)) == found


@pytest.mark.parametrize(("user_agent", "found"), [("kopf/1.37", []), ("manager", ["denied"])])
def test_kopf_needs_no_permission_to_list_namespaces(user_agent: str, found: list[str]) -> None:
    trace = trace_of([], calls=[Call(0, "list", Ref("Namespace", "namespaces", "", ""), code=403, message=DENIAL)])
    trace.user_agent = user_agent
    assert check(trace) == found


@pytest.mark.parametrize(
    ("status", "found"),
    [
        ({"state": "Error"}, ["error-status"]),
        ({"state": "error", "message": "dial tcp 10.244.0.1:3306"}, ["doubt"]),
        ({"phase": "Failover", "conditions": 3}, []),
        (condition("Degraded", "True"), ["error-status"]),
        (condition("Degraded", "False"), []),
        (condition("NoErrors", "True"), []),
        (condition("Ready", "False", "failed to render"), ["error-status"]),
        (condition("Ready", "False", 'error: secret "key" not found'), ["doubt"]),
        (condition("ReconcileFailed", "True", "No matching export"), ["doubt"]),
        (condition("ReconcileFailed", "True", "Missing exported secret"), ["doubt"]),
        (condition("Disabled", "True", "template not found"), ["doubt"]),
        (condition("Disabled", "True", "as requested"), []),
        ("text", []),
    ],
)
def test_an_error_status_counts_unless_the_cluster_lacks_something(status: object, found: list[str]) -> None:
    trace = trace_of([make("App", "web", status=status)], [], calls=[WRITE])
    assert check(trace) == found
    assert check(trace, "App:status") == []


def test_an_error_that_a_later_step_resolves_is_no_problem() -> None:
    app = make("App", "web", status={"state": "Error"})
    assert check(trace_of([app], [app | {"status": {}}], calls=[WRITE])) == []


def test_a_deletion_is_stuck_if_the_operators_finalizer_stays_until_the_end() -> None:
    app = make("App", "web", {"deletionTimestamp": "2026-01-01T00:00:00Z", "finalizers": ["example.com/a"]})
    assert check(trace_of([app], [])) == []
    trace = trace_of([app], [app])
    assert check(trace) == ["stuck-deletion"]
    trace.edits = [Edit("create", 1, APP, app)]
    assert check(trace) == ["doubt"]


def test_many_writes_are_suspicious_only_if_they_do_not_end() -> None:
    trace = trace_of([make("App", "web")], calls=[WRITE] * 50)
    assert check(trace) == []
    trace.is_polling = True
    assert check(trace) == ["write-loop"]


def test_an_unready_pod_is_named_with_its_reason() -> None:
    pod = make("Pod", "db", spec={"restartPolicy": "Always"}, status=condition("PodScheduled", "False", "no GPU"))
    (doubt,) = find_clean_doubts(Baseline([trace_of([pod], [])]))
    assert "Pod default/db (no GPU)" in doubt.reason
    assert check(trace_of([pod], [pod | {"status": condition("Ready", "True")}])) == []


def test_a_step_is_described_by_what_the_operator_did() -> None:
    trace = trace_of([], calls=[WRITE], effects=[Effect("created", 1, ref("Secret", name)) for name in "ab"])
    assert describe_work(trace, 1) == "creates Secret (2); updates App"


def test_a_write_that_is_quietly_given_up_at_startup_only_probed_for_a_permission() -> None:
    start, later = trace_of([]).steps
    denied = Problem("denied", SERVICE, DENIAL, "create")
    assert are_probes([denied], start, [])
    assert not are_probes([denied], later, [])
    assert not are_probes([denied, denied], start, [])
    assert not are_probes([denied], start, ["ERROR services is forbidden"])


@pytest.mark.parametrize(("ignored", "is_changed"), [([], False), (["App:status"], True)])
def test_the_spec_of_a_blocked_resource_is_not_changed(ignored: list[str], is_changed: bool) -> None:
    app = make("App", "web", spec={"size": 1}, status=condition("Error", "True", 'no matches for kind "Route"'))
    trace = trace_of([app], calls=[WRITE])
    trace.edits = [Edit("create", 1, APP, app)]
    points = plan_checks(Baseline([trace], ignored), has_upgrade=False)
    assert any(point.check == "spec" for point in points) == is_changed


@pytest.mark.parametrize("is_stuck", [False, True])
def test_a_deletion_that_is_stuck_anyway_is_not_blamed_on_another_actor(is_stuck: bool) -> None:
    app = make("App", "web", {"finalizers": ["example.com/a"]})
    terminating = make("App", "web", app["metadata"] | {"deletionTimestamp": "2026-01-01T00:00:00Z"})
    trace = trace_of([app], [terminating] * is_stuck, calls=[WRITE])
    trace.edits = [Edit("create", 1, APP, app)]
    faults = [point.fault for point in plan_checks(Baseline([trace]), has_upgrade=False)]
    assert ("foreign-finalizer" in faults) != is_stuck


@pytest.mark.parametrize(
    ("path", "status", "found"),
    [
        ("status.updated_at", {}, ["misspelled-field"]),
        ("status.updated_at", {"updatedAt": "now"}, []),
        ("status.create_fn", {}, []),
    ],
)
def test_a_dropped_field_counts_if_the_crd_spells_it_differently(path: str, status: dict, found: list[str]) -> None:
    schema = {"properties": {"status": {"properties": {"updatedAt": {}}}}}
    versions = [{"name": "v1", "schema": {"openAPIV3Schema": schema}}]
    crd = make("CustomResourceDefinition", APP.resource, spec={"versions": versions})
    write = Call(1, "patch", APP, "status", unknown_fields=read_unknown_fields([f'unknown field "{path}"', "old"]))
    assert check(trace_of([crd, make("App", "web", status=status)], calls=[write])) == found


def test_a_kopf_handler_that_still_fails_at_the_end_is_a_doubt() -> None:
    def with_progress(record: str) -> list[dict]:
        return [make("App", "web", {"annotations": {"example.com/create": record}})]

    failing = with_progress(r'{"started":"now","retries":1,"success":false,"failure":false,"message":"no\nkey"}')
    (doubt,) = find_clean_doubts(Baseline([trace_of(failing)]))
    assert "example.com/create" in doubt.reason and "no key" in doubt.reason
    assert check(trace_of(failing), "App:metadata.annotations") == []
    assert check(trace_of(failing, [make("App", "web")])) == []
    for other in ('{"retries":2,"success":true,"message":"no key"}', '{"message":"hello"}', "[]", "text"):
        assert check(trace_of(with_progress(other))) == []


@pytest.mark.parametrize(
    ("ending", "count"),
    [("permanently: no key", 1), ("with an exception and will stop now: no key", 1), ("temporarily: wait", 0)],
)
def test_a_kopf_handler_that_gives_up_is_a_doubt(ending: str, count: int) -> None:
    trace = Trace(logged_errors=[f"[{time}] [ERROR] [default/web] Handler 'create' failed {ending}" for time in "12"])
    assert len(find_abandoned_handlers(trace)) == count
