"""Test which log lines and leftover objects make a run unhealthy."""

import pytest

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.checks.clean_run import plan_clean_points
from argosy._faults.explore.core.checks.logs import describe, find_recurring, sign
from argosy._faults.explore.core.checks.spec_changes import Change, is_certainly_valid
from argosy._faults.explore.core.trace import Call, Edit, Effect, Trace
from tests.unit.argosy._faults.explore.core.traces import make, ref, ref_of, trace_of

ERROR = "ERROR reconcile failed: KeyError('defaults')"
BACKOFF = [0, 0.2, 0.6, 1.4, 3, 6.2]


def plan(trace: Trace) -> list[str]:
    return [point.fault for point in plan_clean_points(Baseline([trace]), has_assertions=False)]


@pytest.mark.parametrize(
    ("text", "times", "recurs"),
    [
        (ERROR, BACKOFF, True),
        ('{"level":"error","msg":"Reconciler error"}', BACKOFF, True),
        ("KeyError: 'defaults'", BACKOFF, True),
        (ERROR, BACKOFF[:4], False),
        (ERROR, [12, 12, 12], False),
        (ERROR, [0, 1, 2, 3, 4, 5], False),
        ('{"level":"info","error":null}', BACKOFF, False),
        ("ERROR the object has been modified", BACKOFF, False),
    ],
)
def test_an_error_recurs_while_its_retries_go_on(text: str, times: list[float], recurs: bool) -> None:
    lines = [(at_s, text) for at_s in times]
    assert find_recurring(lines, 12) == [text] * recurs
    assert find_recurring(lines, 12, {sign(text)}) == []


def test_a_quoted_error_is_identified_without_times_and_generated_names() -> None:
    first, second = (describe("panic", 1, [text]) for text in ("10:01 panic: web-bcdfg", "10:02 panic: web-hjklm"))
    assert first.symptoms == second.symptoms and "panic: web-bcdfg" in first.summarize()


@pytest.mark.parametrize(
    ("step", "text", "found"),
    [
        (2, ERROR, ["logged-error"]),
        (1, ERROR, []),
        (2, "ERROR dial tcp 10.244.0.1:3306", []),
        (1, 'ERROR Reconciler error {"error": "panic: nil map [recovered]"}', ["panic"]),
    ],
)
def test_a_logged_problem_is_suspicious_unless_a_later_step_ends_it(step: int, text: str, found: list[str]) -> None:
    trace = trace_of([], [])
    trace.logged_problems = [(step, text)]
    assert plan(trace) == found


@pytest.mark.parametrize(
    ("child", "spec", "is_updated", "found"),
    [
        (make("Service", "web"), {"keepAlive": 1, "retain": False}, False, ["leftover"]),
        (make("Service", "web"), {"deletionPolicy": "Retain"}, False, []),
        (make("Service", "web"), {}, True, []),
        (make("Service", "web", {"ownerReferences": [{"uid": "1"}]}), {}, False, []),
        (make("PersistentVolumeClaim", "web"), {}, False, []),
    ],
)
def test_a_deletion_leaves_only_what_is_rightly_kept(child: dict, spec: dict, is_updated: bool, found: list) -> None:
    app = make("App", "web", spec=spec)
    calls = [Call(2, "patch", ref_of(child), is_change=is_updated)]
    trace = trace_of([app, child], [child], calls=calls, effects=[Effect("created", 1, ref_of(child))])
    trace.edits = [Edit("create", 1, ref("App", "web"), app), Edit("delete", 2, ref("App", "web"), {})]
    assert plan(trace) == found


@pytest.mark.parametrize(("was_child", "found"), [(True, ["leftover"]), (False, [])])
def test_a_child_that_a_second_owner_keeps_alive_is_a_leftover(was_child: bool, found: list[str]) -> None:
    app, leader = make("App", "web"), make("Pod", "leader")
    owners = [{"uid": obj["metadata"]["uid"]} for obj in (leader, app)]
    before, after = (make("Pod", "helper", {"ownerReferences": owners[:count]}) for count in (1 + was_child, 1))
    trace = trace_of([app, leader, before], [leader, after], effects=[Effect("created", 1, ref_of(before))])
    trace.edits = [Edit("create", 1, ref("App", "web"), app), Edit("delete", 2, ref("App", "web"), {})]
    assert plan(trace) == found


def test_a_switch_that_needs_another_field_may_be_rejected() -> None:
    assert not is_certainly_valid(Change(("windowsOptions", "hostProcess"), True), {})


@pytest.mark.parametrize(("value", "is_valid"), [(True, True), ("a", True), ("b", False), (1, False), (None, False)])
def test_only_a_listed_value_is_certainly_valid(value: object, is_valid: bool) -> None:
    assert is_certainly_valid(Change(("mode",), value), {"properties": {"mode": {"enum": ["a"]}}}) == is_valid
