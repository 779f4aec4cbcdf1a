"""Tests what a point injects, how it is described, and where points are planned."""

import pytest
from msgspec.structs import replace

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.ordering import order_points
from argosy._faults.explore.core.planning import plan_points
from argosy._faults.explore.core.points import Point, build_api_faults, describe_point, parse_point
from argosy._faults.explore.core.trace import Call, Effect, Trace, is_bookkeeping
from tests.unit.argosy._faults.explore.core.traces import make, ref, trace_of

APP = ref("App", "web")
POD = ref("Pod", "web")
ONCE = {"nth": 1, "count": 1}
THROTTLE = {"trigger": {"nth": 1, "count": 4}, "effect": {"status": {"code": 429, "retryAfterSeconds": 1}}}
MATCH = {"users": ["operator"], "resources": ["pods"]}


def plan(trace: Trace, fault: str, **options: bool) -> list[Point]:
    return [point for point in plan_points(Baseline([trace]), **options) if point.fault == fault]


@pytest.mark.parametrize(
    ("fault", "specs"),
    [
        ("conflict", [{"trigger": ONCE, "effect": {"status": {"code": 409}}}]),
        ("error", [{"trigger": ONCE, "effect": {"status": {"code": 500}}}]),
        ("throttle", [THROTTLE]),
        ("lag", [{"effect": {"watchLag": {"duration": "1s"}}}]),
        ("drop", [{"effect": {"watchStall": {"then": "Drop"}}}]),
        ("stall", [{"effect": {"watchStall": {"then": "Resume"}}}]),
        (
            "missed-deletion",
            [{"match": MATCH | {"events": ["DELETED"]}, "effect": {"watchStall": {"then": "Expire"}}}],
        ),
        (
            "reconnect",
            [
                {"match": MATCH | {"verbs": ["watch"]}, **THROTTLE},
                {"trigger": {"nth": 1}, "effect": {"watchDrop": {}}},
            ],
        ),
        ("stale-restart", [{"effect": {"staleRead": {"resourceVersion": "7", "duration": "60s"}}}]),
        ("downtime", []),
        ("upgrade", []),
    ],
)
def test_a_point_injects_the_fault_that_it_names(fault: str, specs: list[dict]) -> None:
    built = build_api_faults(Point(fault, 1, resource="pods"), ["operator"], 7)
    assert {obj["metadata"]["name"]: obj["spec"] for obj in built} == {
        f"{fault}-{number}": {"match": MATCH} | spec for number, spec in enumerate(specs, start=1)
    }


@pytest.mark.parametrize(
    ("text", "description"),
    [
        (
            "error,step=0,verb=list,resource=pods,namespace=a",
            "the operator's list of pods gets a 500 error in step 0 (start)",
        ),
        (
            "crash,step=0,verb=delete,resource=pods,nth=3",
            "the operator crashes after its 3rd deletion of pods in step 0 (start)",
        ),
        ("stall,step=0", "every watch stalls during step 0 (start)"),
        (
            "stall,step=0,until=1,resource=pods",
            "the watch of pods stalls from step 0 (start) through step 1 (not reached)",
        ),
        (
            "spec-change,step=2,resource=apps,field=spec/a~1b",
            "spec.a/b of apps is removed after step 2 (not reached)",
        ),
        (
            "stale-restart,step=0",
            "the operator restarts after step 0 (start) and first sees the cluster as at the start of step 0 (start)",
        ),
    ],
)
def test_a_point_is_described(text: str, description: str) -> None:
    assert describe_point(parse_point(text), ["start"]) == description


@pytest.mark.parametrize(
    ("names", "selected"),
    [
        ([], "crash stall update bad-value"),
        (["crash"], "crash"),
        (["stall"], "stall update"),
        (["spec"], "update bad-value"),
    ],
)
def test_a_selection_includes_the_checks_that_it_depends_on(names: list[str], selected: str) -> None:
    points = [Point(fault, 1) for fault in ("denied", "upgrade", "crash", "stall", "update", "bad-value")]
    assert [point.fault for point in points if point.is_selected(names)] == ["denied", "upgrade", *selected.split()]
    assert [point.fault for point in points if point.is_injected] == ["crash", "stall"]


def test_faults_take_turns_by_their_shares_after_the_phase_without_faults() -> None:
    shares = {
        "crash": 20,
        "upgrade": 8,
        "update": 8,
        "stale-restart": 8,
        "spec-change": 8,
        "error": 4,
        "lag": 2,
        "drop": 1,
    }
    points = [Point(fault, step) for fault in reversed(shares) for step in range(1, 30)]
    first, *others = (point.fault for point in order_points([*points, Point("denied", 1)], {}))
    assert (first, set(others[:58]), others[58]) == ("denied", {"update", "spec-change"}, "crash")
    del others[:58], shares["update"], shares["spec-change"]
    assert {fault: others[: sum(shares.values())].count(fault) for fault in shares} == shares


def test_startup_and_repeated_code_paths_wait() -> None:
    startup, first, again, longer = (
        Point("stall", 0, resource="pods"),
        Point("stall", 1, 1),
        Point("stall", 2),
        Point("stall", 3, 4),
    )
    assert order_points([startup, first, again, longer], {}) == [first, longer, startup, again]


def test_each_fault_counts_only_the_requests_that_it_can_hit() -> None:
    write = Call(1, "update", POD, is_change=True, can_conflict=True)
    failed = [replace(write, code=code, is_change=False) for code in (400, 409)]
    trace = trace_of(
        [],
        calls=[
            Call(1, "update", ref("Pod", "other")),
            Call(1, "update", POD),
            *failed,
            write,
            replace(write, step=2),
        ],
    )
    for fault, nth in {"crash": 4, "lost-response": 2, "conflict": 3, "crash-before": 5}.items():
        assert [point.nth for point in plan(trace, fault, has_scripts=True) if not point.last] == [nth]
    assert plan(trace, "crash-before") == []


def test_repeated_changes_are_cut_short_only_if_they_may_be_heartbeats() -> None:
    trace = trace_of([], calls=[Call(1, verb, POD, is_change=True) for verb in ("patch", "create") * 5])
    assert len(plan(trace, "crash")) == 10
    assert len(plan(replace(trace, restless={("pods", "status.time")}), "crash")) == 8


def test_watches_get_their_own_faults_only_if_there_are_several() -> None:
    def targets(fault: str) -> set[tuple[int, str]]:
        return {(point.step, point.resource) for point in plan(trace, fault)}

    trace = trace_of([], [], [], calls=[Call(1, "get", POD), Call(2, "patch", POD, is_change=True)])
    trace.steps[0].watches = {APP.resource, "namespaces"}
    assert targets("reconnect") == {(1, APP.resource)}
    assert targets("lag") == {(1, ""), (1, APP.resource), (1, "pods")}
    assert targets("stall") == {(1, ""), (2, ""), (3, ""), (2, APP.resource), (2, "pods"), (3, APP.resource)}
    for step in trace.steps:
        step.watches = {"pods"}
    assert targets("lag") == {(1, "pods")}


def test_a_span_ends_after_three_steps_or_before_a_start_a_wait_or_an_edit_of_a_derived_object() -> None:
    trace = trace_of(*[[]] * 7, [make("Pod", "web")], [])
    trace.steps[5].is_start = True
    trace.steps[7].written = []
    trace.steps[9].written = [POD]
    longest = dict(sorted((point.step, point.until) for point in plan(trace, "downtime")))
    assert longest == {1: 3, 2: 4, 3: 4, 4: 4, 6: 6, 8: 8, 9: 9}


def test_stale_restarts_return_to_a_few_moments_from_a_few_later_steps() -> None:
    calls = [Call(0, "list", target, can_be_stale=True) for target in (APP, POD)]
    effects = [Effect("created", 1, POD), *[Effect("deleted", 2, POD)] * 4, Effect("rolled out", 3, POD)]
    trace = trace_of([], [], *[[make("Pod", "web")]] * 4, calls=calls, effects=effects)
    points = plan(trace, "stale-restart")
    assert {point.resource for point in points} == {"", APP.resource}
    assert {point.until for point in points if point.step == 2 and not point.verb} == {2, 3, 4, 6}
    assert {(point.step, point.until, point.nth) for point in points if point.verb} == {
        (2, until, nth) for until in (3, 4) for nth in (1, 2, 3)
    }
    assert {point.resource for point in plan(replace(trace, calls=calls[:1]), "stale-restart")} == {""}


def test_zalandos_databases_are_no_bookkeeping_although_its_peerings_are() -> None:
    assert all(map(is_bookkeeping, ["events", "clusterkopfpeerings.zalando.org", "kopfpeerings.kopf.dev"]))
    assert not any(map(is_bookkeeping, ["pods", "postgresqls.zalando.org"]))


def test_a_crash_after_an_unfinished_creation_comes_before_other_changes() -> None:
    writes = [("patch", APP), ("create", POD), ("update", APP)]
    trace = trace_of([], calls=[Call(1, *write, is_change=True) for write in writes])
    assert [point.verb for point in plan(trace, "crash")] == ["create", "patch", "update"]
