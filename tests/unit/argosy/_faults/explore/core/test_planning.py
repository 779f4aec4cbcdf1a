"""Test which fault points a trace leads to, their order, and their IDs."""

import pytest

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.planning import plan_points
from argosy._faults.explore.core.points import FAULTS, Point, build_api_faults, describe_point, parse_point
from argosy._faults.explore.core.trace import Call, Effect, Trace
from argosy._kube.kinds.chaos.api_fault_rules import validate
from tests.unit.argosy._faults.explore.core.traces import make, ref, ref_of, trace_of

APP = ref("App", "web")


def busy_trace(run: int, *, can_be_stale: bool = True) -> Trace:
    """Return a run in which an App gets two pods, is deleted with them, and gets a pod again."""
    pods = [make("Pod", f"web-{run}{letter}xyz", {"generateName": "web-"}) for letter in "abc"]
    first, second, third = (ref("Pod", pod["metadata"]["name"]) for pod in pods)
    calls = [
        Call(0, "list", ref("App", ""), can_be_stale=can_be_stale),
        *[Call(1, "get", APP)] * 10,
        Call(1, "create", first, is_change=True),
        Call(1, "create", second, is_change=True),
        Call(1, "update", APP, "status", is_change=True, can_conflict=True),
        Call(1, "patch", APP),
        Call(2, "delete", first, is_change=True),
        Call(3, "create", third, is_change=True),
    ]
    app = make("App", "web", {"finalizers": ["example.com/pods"]})
    return trace_of([app, *pods[:2]], [], [app, pods[2]], calls=calls, effects=[Effect("deleted", 2, first)])


POINTS = plan_points(Baseline([busy_trace(1), busy_trace(2)]))


def ids(fault: str) -> set[str]:
    return {str(point) for point in POINTS if point.fault == fault}


def test_each_change_gets_a_crash_and_generated_names_are_counted_instead_of_named() -> None:
    assert ids("crash") == {
        "crash,step=1,verb=create,resource=pods,namespace=default",
        "crash,step=1,verb=create,resource=pods,namespace=default,nth=2",
        "crash,step=1,verb=update,resource=apps.example.com/status,namespace=default,name=web",
        "crash,step=2,verb=delete,resource=pods,namespace=default",
        "crash,step=3,verb=create,resource=pods,namespace=default",
    }


def test_only_writes_with_a_resource_version_get_a_conflict() -> None:
    assert [point.verb for point in POINTS if point.fault == "conflict"] == ["update"]


def test_the_first_change_of_each_sort_is_throttled() -> None:
    """An operator may take every 4xx code for a permanent failure, although it retries a 500."""
    assert ids("throttle") == {
        "throttle,step=0,verb=list,resource=apps.example.com,namespace=default",
        "throttle,step=1,verb=create,resource=pods,namespace=default",
        "throttle,step=1,verb=update,resource=apps.example.com/status,namespace=default,name=web",
        "throttle,step=2,verb=delete,resource=pods,namespace=default",
    }


def test_a_repeated_read_gets_only_a_few_errors() -> None:
    assert [point.nth for point in POINTS if point.verb == "get"] == [1, 2, 3]


def test_events_are_missed_across_up_to_three_steps() -> None:
    spans = {(point.step, point.until) for point in POINTS if point.fault == "missed-events"}
    assert spans == {(1, 1), (1, 2), (1, 3), (2, 2), (2, 3), (3, 3)}


def test_only_a_deletion_behind_a_finalizer_is_missed_on_its_own() -> None:
    assert ids("missed-deletion") == {
        f"missed-deletion,step=2,until={until},resource=apps.example.com" for until in (2, 3)
    }
    plain = plan_points(Baseline([trace_of([make("App", "web")], [])]))
    assert "missed-deletion" not in {point.fault for point in plain}


def test_a_span_ends_before_a_step_that_edits_what_the_operator_created() -> None:
    pod = make("Pod", "web")
    trace = trace_of([pod], [pod], effects=[Effect("created", 1, ref("Pod", "web"))])
    trace.steps[2].written = [ref("Pod", "web")]
    assert {(p.step, p.until) for p in plan_points(Baseline([trace])) if p.fault == "downtime"} == {(1, 1), (2, 2)}


def test_the_first_stale_restart_repeats_a_deletion_after_the_object_is_back() -> None:
    first = next(point for point in POINTS if point.fault == "stale-restart")
    assert str(first) == "stale-restart,step=2,until=3,verb=delete"


def test_an_operator_that_reads_consistently_gets_no_stale_restart() -> None:
    points = plan_points(Baseline([busy_trace(1, can_be_stale=False)]))
    assert "stale-restart" not in {point.fault for point in points}


def test_the_first_points_cover_every_fault() -> None:
    assert {point.fault for point in POINTS[: len(FAULTS) + 1]} == {*FAULTS, "crash-before"}


def test_every_point_has_an_id_a_description_and_valid_faults() -> None:
    assert len({describe_point(point, list("abcd")) for point in POINTS}) == len(POINTS)
    for point in POINTS:
        assert parse_point(str(point)) == point
        assert [error for fault in build_api_faults(point, ["operator"], 7) for error in validate(fault)] == []


@pytest.mark.parametrize("text", ["", "fire,step=1", "crash", "crash,step=x", "crash,step=-1", "crash,step=1,a=b"])
def test_an_invalid_id_is_rejected(text: str) -> None:
    with pytest.raises(ValueError):
        parse_point(text)


def test_a_point_is_described_with_its_request_and_step() -> None:
    point = Point("crash", 1, verb="create", resource="secrets", namespace="shop", name="key", nth=2)
    expected = "the operator crashes after its 2nd creation of secrets shop/key in step 1 (apply a.yaml)"
    assert describe_point(point, ["start", "apply a.yaml"]) == expected


def test_a_crash_between_two_objects_of_one_resource_comes_first_and_repeated_writes_last() -> None:
    objects = [make("Service", "web"), make("Secret", "cert"), make("Secret", "key")]
    calls = [Call(step, "create", ref_of(obj), is_change=True) for step in (1, 3) for obj in objects]
    points = plan_points(Baseline([trace_of(objects, [], objects, calls=calls)]))
    crashes = [(point.step, point.name) for point in points if point.fault == "crash"]
    assert crashes[:4] == [(1, "cert"), (1, "web"), (1, "key"), (3, "cert")]


def test_an_id_keeps_the_commas_and_percent_signs_of_a_value() -> None:
    point = Point("spec-change", 1, field="spec/a", value='{"b":"5%2C","c":"d=e"}')
    assert parse_point(str(point)) == point


def test_the_first_stale_restart_shows_a_terminating_object_after_its_successor_exists() -> None:
    app = make("App", "web", {"finalizers": ["example.com/a"]})
    trace = trace_of([app], [], [app], calls=[Call(0, "list", ref("App", ""), can_be_stale=True)])
    stale = [point for point in plan_points(Baseline([trace])) if point.fault == "stale-restart"]
    assert (stale[0].step, stale[0].until) == (2, 3)


def writing(*calls: Call, is_deleted: bool = False) -> Trace:
    return trace_of([] if is_deleted else [make("App", "web")], calls=calls)


STATUS = Call(1, "update", APP, "status", is_change=True, can_conflict=True)
PATCH = Call(1, "patch", APP, is_change=True)
DELETE = Call(1, "delete", APP, is_change=True)


@pytest.mark.parametrize(
    ("traces", "verbs"),
    [
        ([writing(STATUS), writing(STATUS, STATUS)], {"update"}),
        ([writing(STATUS, STATUS, PATCH)], {"update"}),
        ([writing(STATUS, Call(1, "patch", APP), PATCH)], {"patch"}),
        ([writing(STATUS, PATCH)], set()),
        ([writing(STATUS, STATUS, PATCH, PATCH, is_deleted=True)], {"patch"}),
        ([writing(PATCH, PATCH, DELETE, is_deleted=True)], set()),
        ([writing(DELETE), writing(Call(1, "delete", APP, code=404), DELETE)], {"delete"}),
    ],
)
def test_the_last_of_several_writes_gets_points_that_do_not_count_them(traces: list[Trace], verbs: set) -> None:
    assert {point.verb for point in plan_points(Baseline(traces)) if point.last} == verbs


def test_the_last_write_gets_every_fault_of_a_request_and_is_tried_first() -> None:
    points = plan_points(Baseline([writing(STATUS, STATUS)]))
    faults = {"crash", "crash-before", "error", "conflict", "lost-response", "throttle"}
    assert {point.fault for point in points if point.last} == faults
    first = next(point for point in points if point.fault == "error")
    assert (
        str(first) == "error,step=1,verb=update,resource=apps.example.com/status,namespace=default,name=web,last=true"
    )
    assert parse_point(str(first)) == first
    assert "last update of apps.example.com/status default/web gets a 500" in describe_point(first, [])


@pytest.mark.parametrize("text", ["lag,step=1,last=true", "error,step=1,verb=patch,resource=pods,nth=2,last=true"])
def test_only_a_write_without_a_position_can_be_the_last(text: str) -> None:
    with pytest.raises(ValueError, match="last=true"):
        parse_point(text)
