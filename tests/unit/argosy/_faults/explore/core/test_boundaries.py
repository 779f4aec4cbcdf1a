"""Tests the edges of the rules by which runs are compared, grouped, planned and reported."""

from xml.etree import ElementTree

import pytest
from msgspec.structs import replace

from argosy._base.verdict import Doubt
from argosy._faults.explore.core import health
from argosy._faults.explore.core.alignment import build_timeline
from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.coverage import Shard, parse_coverage
from argosy._faults.explore.core.doubts import INTERRUPTED, find_scenario_doubts
from argosy._faults.explore.core.findings import Difference, Failure, Finding, have_same_cause, rank_difference
from argosy._faults.explore.core.names import StableNames
from argosy._faults.explore.core.ordering import Promise, order_points
from argosy._faults.explore.core.planning import plan_points
from argosy._faults.explore.core.points import SELECTABLE, Point, describe_point, parse_point
from argosy._faults.explore.core.report import Report, build_json, build_junit, format_report, format_totals
from argosy._faults.explore.core.states import flatten
from argosy._faults.explore.core.trace import Call, Edit, Effect, Ref, Step, Trace
from tests.unit.argosy._faults.explore.core.test_report import EXIT, POINTS, align, count, field, write
from tests.unit.argosy._faults.explore.core.test_states import compare, configured
from tests.unit.argosy._faults.explore.core.traces import make, ref, trace_of

APP = ref("App", "web")
POD = ref("Pod", "web")


def test_each_point_belongs_to_one_shard_in_every_process() -> None:
    points = [Point("crash", step) for step in range(12)]
    numbers = ["".join(str(number) for number in (1, 2, 3) if point in Shard(number, 3)) for point in points]
    assert " ".join(numbers) == "1 3 1 1 1 2 3 3 3 3 2 3"
    assert all(point in Shard() for point in points) and Shard() == Shard(1, 1)
    assert parse_coverage("100", "") == parse_coverage("", "") == 100


def test_a_point_has_no_span_and_hits_the_first_request_by_default() -> None:
    assert parse_point("stall,step=0,until=0,nth=1") == Point("stall", 0)
    assert str(Point("stall", 0, until=1, nth=2)) == "stall,step=0,until=1,nth=2"
    with pytest.raises(ValueError, match="nth must be at least 1"):
        parse_point("crash,step=1,nth=0")
    assert {"actors", "faults", "crash", "update"} <= set(SELECTABLE) and not {"clean-run", "denied"} & set(
        SELECTABLE
    )


@pytest.mark.parametrize(
    ("point", "text"),
    [
        (Point("stale-restart", 0, 1, "delete", "pods", nth=4), "sees pods as before its 4th deletion in step 0 (a)"),
        (
            Point("bad-value", 1, resource="apps", name="x", field="a", value="-1"),
            "a of apps x is set to -1 after step 1 (b)",
        ),
        (Point("lag", 1), "every watch lags by 1 s"),
    ],
)
def test_rarer_points_are_described(point: Point, text: str) -> None:
    assert describe_point(point, ["a", "b"]).endswith(text)


def test_equal_points_are_ordered_by_promise_and_only_promising_ones_by_name() -> None:
    points = [Point("error", 1, verb=verb) for verb in "abcd"]
    promises = dict(
        zip(points, (Promise.OTHER, Promise.CHANGE, Promise.UNFINISHED, Promise.HALF_OF_PAIR), strict=True)
    )
    assert order_points(points, promises) == points[::-1]
    first, second, other = (Point("error", 1, verb=verb, name=name) for verb, name in ("ax", "ay", "bx"))
    assert order_points([first, second, other], {}) == [first, other, second]
    named = [first, second, other]
    assert order_points(named, dict.fromkeys(named, Promise.CHANGE)) == named


def test_a_repeated_deletion_comes_first_only_among_stale_restarts() -> None:
    for fault, order in (("stale-restart", -1), ("stall", 1), ("crash", 1)):
        points = [Point(fault, 1), Point(fault, 1, verb="delete")]
        assert order_points(points, {}) == points[::order]


@pytest.mark.parametrize(("step", "effect", "first"), [(1, True, "update"), (1, False, "patch"), (2, True, "patch")])
def test_a_write_with_an_effect_is_unfinished_if_its_step_goes_on(step: int, effect: bool, first: str) -> None:
    writes = [(1, "patch", APP), (1, "update", POD), (step, "create", ref("Secret", "a"))]
    effects = [Effect("rolled out", 1, POD)] * effect
    trace = trace_of([], [], calls=[Call(*each, is_change=True) for each in writes], effects=effects)
    assert next(point.verb for point in plan_points(Baseline([trace])) if point.fault == "crash") == first


def test_no_fault_is_planned_without_a_watch_or_after_the_runs_diverge() -> None:
    trace = trace_of([], [], calls=[Call(step, "get", POD) for step in (1, 2, 1)])
    for step in trace.steps:
        step.watches = set()
    points = plan_points(Baseline([trace, replace(trace, steps=trace.steps[:2])]))
    assert list(map(str, points)) == [
        "error,step=1,verb=get,resource=pods,namespace=default,name=web",
        "downtime,step=1,until=1",
    ]


def test_a_watch_of_namespaces_gets_faults_once_one_is_written() -> None:
    trace = trace_of([make("Namespace", "a")])
    for step in trace.steps:
        step.watches = {"namespaces", APP.resource}
    assert {point.resource for point in plan_points(Baseline([trace])) if point.fault == "reconnect"} == trace.steps[
        0
    ].watches


def test_objects_that_come_and_go_between_clean_runs_are_never_reported() -> None:
    baseline = Baseline([trace_of([make("Pod", "web", {"generateName": "w"})]), trace_of([])])
    run = trace_of([make("Pod", f"w{name}", {"generateName": "w"}) for name in "abc"])
    run.effects = [Effect("created", 1, target) for target, _ in run.steps[1].objects]
    assert compare(baseline, run) == baseline.find_extra_effects(run, None) == []
    assert Baseline(baseline.traces, ["pods"]).list_unstable_objects() == []


def test_every_field_is_compared_whatever_was_excused_before_it() -> None:
    def app(size: int, **status: object) -> Trace:
        return trace_of([make("App", "web", status={"state": "Error", "z": size, **status})])

    cleared = [{"type": "Degraded", "status": "False"}]
    baseline = Baseline([app(1, message="a", a=number) for number in range(2)], ["App:status.b"])
    assert compare(baseline, app(2, message="b", a=7, b=1, conditions=cleared)) == ["status.z"]
    assert baseline.list_varying_fields() == ["App default/web: status.a"]


def test_a_condition_that_turns_false_counts_but_an_outdated_clean_run_sets_no_standard() -> None:
    def app(value: str, observed: int) -> Trace:
        status = {"observedGeneration": observed, "conditions": [{"type": "Ready", "status": value}]}
        return trace_of([make("App", "web", {"generation": 2}, status=status)])

    assert compare(Baseline([app("True", 1)]), app("False", 2)) == ["status.conditions[Ready].status"]
    assert dict(flatten(app("True", 3).steps[1].objects[0][1]))["status.observedGeneration"] == "<outdated>"


def test_a_field_that_only_some_clean_runs_have_may_be_absent() -> None:
    assert compare(Baseline([configured(a=1, b=1), configured(b=1)]), configured(b=1)) == []


def test_a_broken_copy_counts_unless_it_is_ignored_or_missing() -> None:
    clean = [configured(a=f"password-{number}", b=f"password-{number}") for number in range(2)]
    for other in ("password-0", "password-9"):
        assert compare(Baseline(clean), configured(a="password-5", b=other)) == ["data.b"]
    assert compare(Baseline(clean, ["ConfigMap:data.b"]), configured(a="password-5", b="other")) == []
    assert compare(Baseline(clean), configured(a="password-5")) == ["data.b"]
    assert compare(Baseline(clean), trace_of([])) == ["count"]


def test_only_random_values_that_are_not_ignored_must_be_kept() -> None:
    clean = [configured(fixed=1, random=number) for number in range(2)]
    target = ref("ConfigMap", "web")
    run = replace(configured(), overwritten={(target, "data.fixed"), (target, "data.random")})
    assert [each.path for each in Baseline(clean).find_extra_effects(run, None)] == ["data.random"]
    assert Baseline(clean, ["*:data.random"]).find_extra_effects(run, None) == []
    checks = [(target, "data"), (target, "data.fixed"), (APP, "data"), (POD, "data")]
    assert [Baseline(clean).has_generated_data(*each) for each in checks] == [True, False, False, False]


@pytest.mark.parametrize(
    ("fault", "extra", "found"),
    [
        ("lag", [Effect("deleted", 2, POD), Effect("deleted", 1, APP)], ["deleted App"]),
        ("lag", [Effect("deleted", 2, POD), Effect("deleted", 1, POD, is_orphan=True)], []),
        (
            "lag",
            [Effect("deleted", 2, POD), Effect("created", 1, POD), Effect("deleted", 1, ref("Secret", "a"))],
            ["deleted Secret"],
        ),
        ("lag", [Effect("deleted", 2, APP), Effect("deleted", 1, POD)], ["deleted Pod"]),
        ("lag", [Effect("deleted", 2, POD), Effect("rolled out", 1, POD)], []),
        ("error", [Effect("deleted", 2, POD), Effect("rolled out", 1, POD)], ["deleted Pod", "rolled out Pod"]),
    ],
)
def test_an_old_view_excuses_each_effect_on_its_own(fault: str, extra: list, found: list) -> None:
    states = [make("Pod", "web"), make("App", "web"), make("Secret", "a")], []
    usual = [Effect("created", 1, POD), Effect("deleted", 1, POD), Effect("deleted", 2, POD)]
    baseline = Baseline([trace_of(*states, effects=usual)])
    differences = baseline.find_extra_effects(trace_of(*states, effects=usual + extra), Point(fault, 1))
    assert [f"{each.aspect} {each.target.kind}" for each in differences] == found


def test_references_are_masked_for_random_names_of_five_characters_and_the_longest_first() -> None:
    def run(*names: str) -> Trace:
        pods = [make("Pod", name, {"generateName": name[0]}) for name in names]
        return trace_of([make("App", "web", status={name[0]: name for name in names}), *pods])

    baseline = Baseline([run("a111", "b1111")])
    assert compare(baseline, run("a222", "b2222")) == ["status.a"]
    assert compare(Baseline([run("a1111", "ba2222")]), run("a3333", "ba3333")) == []


def test_a_varied_scenario_keeps_the_words_and_patterns_of_the_usual_one() -> None:
    usual = StableNames([trace_of([make("Pod", f"web-{word}"), make("Pod", "db")]) for word in "ab"])
    varied = StableNames([trace_of([make("Pod", "db"), make("Pod", "new")])] * 2, usual)
    assert [varied.of_name(name, Trace()) for name in ("web-c", "db-c", "new")] == ["web-*", "db-c", "new"]


def test_a_startup_write_counts_for_a_test_only_if_its_object_has_an_owner() -> None:
    owned = make("Pod", "web", {"ownerReferences": [{"uid": "1"}]})
    trace = Trace([Step("start")], [Call(0, "create", POD, is_change=True)], [Effect("created", 0, POD)])
    trace.calls += [Call(1, "get", APP), Call(1, "create", ref("Event", "a"), is_change=True)]
    assert find_scenario_doubts([trace], is_test=True)
    assert not find_scenario_doubts([replace(trace, effects=[Effect("deleted", 0, POD)])], is_test=True)
    assert not find_scenario_doubts(
        [replace(trace, steps=[Step("start", objects=[(POD, owned)]), Step("a")])], is_test=True
    )


@pytest.mark.parametrize(("first", "written", "is_reaction"), [(0, [], False), (0, [POD], True), (1, [], True)])
def test_a_heartbeat_began_at_startup_in_an_object_that_the_scenario_left_alone(first, written, is_reaction) -> None:
    calls = [Call(step, "patch", POD, is_change=True) for step in (first, 1)]
    trace = Trace([Step("start"), Step("apply", written=written)], calls, restless={("pods", "status.time")})
    assert (not find_scenario_doubts([trace], is_test=False)) == is_reaction


def test_differences_are_ranked_from_effects_to_messages() -> None:
    ranked = [count("created", 0, 1), count("count", 1, 0), count("copy", 0, 0)]
    ranked += [field("spec.a"), field("status.a"), field("status.message")]
    assert list(map(rank_difference, ranked)) == sorted(set(map(rank_difference, ranked)))


def test_a_cause_is_shared_in_both_directions_and_an_exit_needs_no_output() -> None:
    small, large = (Failure("differs", 1, [field(path) for path in paths]) for paths in ("a", "ab"))
    assert have_same_cause(small, large) and have_same_cause(large, small)
    assert Failure("unsettled", 1, output=["Some words"]).symptoms == {("unsettled",)}
    assert EXIT.symptoms == {("exit",)}


@pytest.mark.parametrize(
    ("same", "rest", "shown"),
    [
        (25, 75, "x" * 25 + "b" * 75),
        (25, 76, "x" * 25 + "b" * 75 + "…"),
        (26, 75, "…" + "x" * 25 + "b" * 75),
        (40, 60, "x" * 40 + "b" * 60),
    ],
)
def test_a_cut_value_has_an_ellipsis_only_where_text_is_missing(same: int, rest: int, shown: str) -> None:
    assert f" has a {shown} instead of " in str(field("a", "x" * same + "c", "x" * same + "b" * rest))


def test_a_new_report_is_empty_and_an_interrupted_one_says_so() -> None:
    assert format_totals(Report()) == "No findings at 0 of 0 fault points; 0 runs in 0 s."
    assert build_json(Report(), str).items() >= {"duration_s": 0, "report": None, "shard": "1/1"}.items()
    report = Report(points=POINTS, is_interrupted=True, scenario_doubts=[Doubt("It is idle.", "")])
    assert report.doubts == [INTERRUPTED, *report.scenario_doubts]
    assert format_totals(report).endswith("the exploration was interrupted.")
    report.findings = [Finding(POINTS[0], EXIT)] * 2
    assert (report.doubts, report.verdict, format_totals(report)[:10]) == ([], "failed", "2 findings")


def test_one_more_difference_is_counted_and_a_blamed_write_is_named() -> None:
    differences = [field(f"spec.{number}") for number in range(7)]
    finding = Finding(
        POINTS[0], Failure("differs", 1, differences), timeline=align([], [write("patch")], differences)
    )
    text = format_report(Report(findings=[finding]), str)
    assert "Last write: patch App default/web in step 1.\n   Compared" in text and "- and 1 more\n" in text


def test_junit_is_a_document_that_skips_only_points_without_a_pass() -> None:
    results = dict(zip(POINTS, ("passed", "accepted", "not reached", "passed", "passed"), strict=True))
    document = build_junit(Report(points=POINTS, results=results), str)
    assert document.startswith(b"<?xml")
    assert [each.get("message") for each in ElementTree.fromstring(document).iter("skipped")] == [
        "accepted",
        "not reached",
    ]


def test_a_fault_before_any_request_precedes_the_first_row_and_equal_runs_do_not_differ() -> None:
    calls = [write("create"), write("update"), write("patch")]
    for fired_s, marked in [(0, [True, False, False]), (1, [False, True, False]), (3, [False] * 3)]:
        rows = align(calls, calls, [], fired_s).rows
        assert [row.follows_fault for row in rows] == marked
        assert not any(row.is_first_difference or row.omitted_before for row in rows)
    assert [row.actual.count for row in align([], [write("patch")] * 3, [], 1).rows] == [1, 2]


def test_a_timeline_covers_the_steps_up_to_the_failure_and_blames_only_its_object() -> None:
    pods = Ref("Pod", "pods", "default", "")
    calls = [
        Call(0, "get", APP),
        Call(1, "delete", APP, is_change=True),
        Call(1, "deletecollection", pods, is_change=True),
    ]
    trace = trace_of([], calls=[*calls, Call(2, "get", APP)])
    failure = Failure("differs", 1, [field("spec.a"), Difference("count", POD, "", "1", "0")])
    rows = build_timeline(Baseline([trace_of([])]), trace, failure, -1).rows
    assert [(row.step, row.blame) for row in rows] == [(0, ""), (1, ""), (1, "Harmful write")]


def test_a_waiting_condition_is_no_error_and_a_blocked_one_is() -> None:
    conditions = [
        {"type": "Ready", "status": "False", "reason": "Starting"},
        {"type": "Paused", "status": "False", "reason": "Failed"},
        {"type": "Blocked", "status": "True", "reason": "NotFound"},
    ]
    errors = health.find_errors({"status": {"phase": "Failed", "conditions": [*conditions, "odd"]}})
    assert [text for _, text in errors] == ["status.phase Failed (NotFound)", "the condition Blocked=True (NotFound)"]


@pytest.mark.parametrize(
    "record",
    [APP, POINTS[0], Shard(), field("a"), Call(1, "get", APP), Edit("create", 1, APP, {}), Effect("created", 1, APP)],
)
def test_records_that_runs_share_are_read_only(record: object) -> None:
    with pytest.raises(AttributeError, match="immutable"):
        setattr(record, record.__struct_fields__[0], None)


def test_watch_faults_are_planned_from_the_first_clean_run() -> None:
    busy = trace_of([], calls=[Call(1, "patch", POD, is_change=True)])
    idle = trace_of([])
    for traces, is_planned in [([busy, idle], True), ([idle, busy], False)]:
        assert (Point("stall", 1, 1, resource="pods") in plan_points(Baseline(traces))) == is_planned
