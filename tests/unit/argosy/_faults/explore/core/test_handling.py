"""Test that what the operator never handles is neither exercised nor passed."""

import pytest

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.checks.inputs import aim
from argosy._faults.explore.core.checks.kopf_handlers import list_unresolved
from argosy._faults.explore.core.checks.logs import find_recurring
from argosy._faults.explore.core.doubts import writes_only_status
from argosy._faults.explore.core.handling import assess
from argosy._faults.explore.core.overview import is_vacuous, list_kinds
from argosy._faults.explore.core.report import Report
from argosy._faults.explore.core.trace import Call, Edit, Effect, Trace
from argosy._faults.explore.run.tracer import only_marks, only_reports
from tests.unit.argosy._faults.explore.core.traces import make, ref, ref_of, trace_of

APP = ref("App", "web")
WATCH = Call(0, "watch", ref("App", ""))
FINALIZER = Call(1, "patch", APP, is_change=True, is_marker=True)
STATUS = Call(1, "patch", APP, "status", is_change=True)
SECRET = Call(1, "create", ref("Secret", "copy"), is_change=True)
TIMER = "[ERROR] [default/web] Timer 'check' failed with an exception and will try again in 60 seconds: no key"
CHANGE = aim("spec-change", 1, APP, "spec/size", "2")


def run(*calls: Call, errors: tuple[str, ...] = (), has_child: bool = False, **fields: object) -> Trace:
    app = make("App", "web", **fields)
    child = make("Service", "web", {"ownerReferences": [{"uid": app["metadata"]["uid"]}]})
    trace = trace_of([app, *[child] * has_child], [], calls=calls)
    trace.edits = [Edit("create", 1, APP, app), Edit("delete", 2, APP, {})]
    trace.lasting_errors = list(errors)
    return trace


@pytest.mark.parametrize(
    ("trace", "unhandled", "doubt", "cleans_up"),
    [
        (run(WATCH, STATUS), "", "", [True]),
        (run(WATCH, FINALIZER, SECRET), "", "", [True]),
        (run(WATCH, FINALIZER, has_child=True), "", "", [True]),
        (run(SECRET), "never reads", "", []),
        (run(WATCH, FINALIZER), "writes no status", "no visible work", []),
        (run(WATCH, STATUS, errors=(TIMER,)), "fails in every run", "no key", []),
        (run(WATCH, STATUS, errors=(TIMER,), has_child=True), "", "no key", [None]),
        (run(WATCH, STATUS, errors=("ERROR default/web: Secret not found",)), "fails in every run", "not found", []),
        (run(WATCH, STATUS, errors=("ERROR default/web: nil map",), has_child=True), "", "", [None]),
        (run(WATCH, STATUS, errors=("ERROR dial tcp web-telemetry:80",)), "", "", [True]),
    ],
)
def test_a_kind_is_exercised_only_by_visible_work(trace: Trace, unhandled: str, doubt: str, cleans_up: list) -> None:
    handling = assess(Baseline([trace]))
    assert [unhandled in text for text in handling.unhandled.values()] == [True] * bool(unhandled)
    assert [doubt in each.reason for each in handling.doubts] == [True] * bool(doubt)
    report = Report(kinds=list_kinds(trace, handling))
    assert report.unexercised_kinds == ["App"] * bool(unhandled)
    assert [row.cleans_up for row in report.overview] == cleans_up
    assert is_vacuous(CHANGE, report.kinds) == (cleans_up != [True])


def test_an_error_of_only_some_runs_is_no_doubt() -> None:
    assert not assess(Baseline([run(WATCH, STATUS), run(WATCH, STATUS, errors=(TIMER,))])).doubts


def test_a_field_with_an_effect_shows_that_an_idle_kind_is_handled() -> None:
    trace = run(WATCH, FINALIZER)
    assert not Report(kinds=list_kinds(trace, assess(Baseline([trace]))), effects={CHANGE: True}).unexercised_kinds


@pytest.mark.parametrize(
    ("container", "account", "ignored", "is_copy"),
    [
        ({"image": "operator", "args": ["worker"]}, "operator", [], True),
        ({"image": "operator"}, "default", [], True),
        ({"image": "operator"}, "operator", ["Pod"], False),
        ({"image": "operator", "args": ["agent"]}, "default", [], False),
        ({"image": "database"}, "operator", [], False),
    ],
)
def test_work_in_copies_of_the_operator_is_a_doubt(
    container: dict, account: str, ignored: list, is_copy: bool
) -> None:
    own = {"serviceAccountName": "operator", "containers": [{"image": "operator"}]}
    pod = make("Pod", "worker", spec={"serviceAccountName": account, "containers": [container]})
    trace = run(WATCH, STATUS)
    trace.steps[1].objects.append((ref_of(pod), pod))
    trace.effects.append(Effect("created", 0, ref_of(pod)))
    handling = assess(Baseline([trace], ignored), make("Deployment", "operator", spec={"template": {"spec": own}}))
    assert (len(handling.doubts), len(handling.unhandled)) == (is_copy, is_copy)


def test_a_resource_that_only_some_runs_handle_is_a_doubt() -> None:
    traces = [run(WATCH, status=status) for status in ({"phase": "Ready"}, {"phase": "Up"}, {})]
    handling = assess(Baseline(traces))
    assert (handling.hindered, len(handling.doubts)) == ({APP.resource}, 1)
    assert not assess(Baseline(traces[:2])).doubts


@pytest.mark.parametrize(
    ("change", "is_marker"),
    [
        ({"metadata": {"finalizers": ["example.com/a"], "resourceVersion": "2"}}, True),
        ({"metadata": {"annotations": {"example.com/last-handled-configuration": "{}"}}}, True),
        ({"status": {"kopf": {"progress": {}}}}, True),
        ({"metadata": {"annotations": {"example.com/id": "1"}}}, False),
        ({"status": {"phase": "Ready"}}, False),
    ],
)
def test_finalizers_and_kopfs_records_are_no_work(change: dict, is_marker: bool) -> None:
    old = {"metadata": {"resourceVersion": "1"}, "spec": {}}
    assert only_marks(old, old | change) == is_marker


def test_a_timer_fails_until_it_succeeds_for_the_same_object() -> None:
    success = "[INFO] [default/web] Timer 'check' succeeded."
    assert list_unresolved([success, TIMER, success.replace("web", "db")]) == [TIMER]
    assert list_unresolved([TIMER, success]) == []


def test_a_failure_without_a_message_is_quoted_with_its_exception() -> None:
    failure = "[default/web] Timer 'check' failed with an exception. Will retry."
    assert list_unresolved([failure, "Traceback:", "KeyError: 1", "OSError: 2"]) == [f"{failure} KeyError: 1"]


def test_two_attempts_of_a_kopf_handler_are_a_recurring_error() -> None:
    lines = [(at_s, text) for at_s in (0, 60) for text in (TIMER, "KeyError: 'key'")]
    assert find_recurring(lines, 76) == ["KeyError: 'key'", TIMER]
    assert find_recurring(lines[1::2], 76) == find_recurring(lines[:2], 76) == []


def test_a_status_is_told_from_other_work() -> None:
    old = {"metadata": {}, "spec": {}}
    assert only_reports(old, old | {"metadata": {"finalizers": ["a"]}, "status": {"phase": "Ready"}})
    assert not only_reports(old, old | {"spec": {"size": 1}}) and not only_reports(None, old)
    status = Call(1, "patch", APP, is_change=True, is_report=True)
    at_startup = Call(0, "create", ref("Secret", "cert"), is_change=True)
    assert writes_only_status([run(at_startup, status)], is_test=False)
    assert not writes_only_status([run(at_startup, status)], is_test=True)
    assert not writes_only_status([run(status), run(status, SECRET)], is_test=False)
    assert not writes_only_status([run(WATCH)], is_test=False)
