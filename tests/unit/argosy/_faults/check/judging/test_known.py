"""A failure is known only if the released version has it too, and not clearly less."""

from dataclasses import replace

import pytest

from argosy._diagnosis.traffic.samples import Via
from argosy._diagnosis.traffic.timelines import Exit
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.conclusion import conclude
from argosy._faults.check.judging.keys import Key
from argosy._faults.check.logbook import Decision, Logbook, Run
from argosy._faults.check.planning import Planned, plan_change
from argosy._faults.engine.account.changes import Fate, find_fate
from argosy._faults.engine.causes.logs import quote_new_lines
from argosy._faults.engine.disturbances.release_upgrade import ChangeFacts
from argosy._faults.engine.evidence import Category, Dependency, Evidence, Failure, LogLine, Symptom
from argosy._faults.engine.judges.costs import Cost, compare_costs
from argosy._faults.engine.new_lines import Shapes
from tests.support.scenarios import API, DB
from tests.unit.argosy._faults.check.judging.test_tolerances import roll
from tests.unit.argosy._faults.engine.builders import NAME, evidence, pod, request, stream, timeline

ROLLOUT = Planned("rollout", API)


def judge(planned: Planned, new: Evidence, old: Evidence, *, is_strict: bool = False):
    runs = [Run(planned, API, new), Run(planned, API, new), Run(ROLLOUT, API, old)]
    own = {"decisions": [Decision(planned, [0, 1])], "comparisons": [Decision(ROLLOUT, [2])], "released": "main"}
    return conclude(Logbook("shop", plan=[planned], runs=runs, **own), Policy(is_strict=is_strict)).result


@pytest.mark.parametrize(
    ("new", "old", "outcome"),
    [
        ((20, 0), (15, 0), "known"),
        ((20, 0), (0, 0), "failed"),
        ((40, 0), (5, 0), "failed"),
        ((20, 3), (20, 0), "failed"),
    ],
)
def test_a_known_failure_hides_no_greater_one_and_no_other(new, old, outcome: str) -> None:
    result = judge(ROLLOUT, roll(*new).evidence, roll(*old).evidence)
    assert (result.scenarios[0].outcome, result.verdict) == (outcome, "passed" if outcome == "known" else "failed")


def test_a_strict_check_fails_for_what_is_known() -> None:
    assert judge(ROLLOUT, roll(20).evidence, roll(20).evidence, is_strict=True).verdict == "failed"


@pytest.mark.parametrize(("phase", "outcome", "risks"), [(0, "failed", []), (1, "at risk", ["rollback-fails"])])
def test_a_change_is_compared_with_a_rollout_and_a_rollback_is_only_a_risk(phase: int, outcome: str, risks) -> None:
    planned, change = plan_change()[phase], replace(roll(20).evidence, category=Category.STEP, own=ChangeFacts())
    assert judge(planned, change, roll(20).evidence).scenarios[0].outcome == "known"
    result = judge(planned, change, roll(0).evidence)
    assert (result.scenarios[0].outcome, [each.rule for each in result.risks]) == (outcome, risks)


@pytest.mark.parametrize(
    ("workload", "cost", "rules"),
    [
        (API, Cost(290e6, 9.0, 0.02, 100.0), []),
        (API, Cost(300e6, 12.0, 0.04), ["needs-more-memory", "starts-more-slowly", "needs-more-cpu"]),
        (DB, Cost(100e6, 2.0, 0.04, 9.0), ["calls-dependency-more"]),
    ],
)
def test_three_times_the_cost_is_a_risk(workload: str, cost: Cost, rules: list[str]) -> None:
    run = evidence("step", [], targets=[API], dependencies=[Dependency("db", (API,), DB)])
    found = compare_costs(run, {workload: Cost(100e6, 2.0, 0.01, 3.0)}, {workload: cost})
    assert [(each.rule, each.workload) for each in found] == [(each, API) for each in rules]


def test_only_the_lines_that_began_with_the_failure_are_quoted() -> None:
    shapes, failed = Shapes(), stream(110, 113, "HTTP 500")
    shapes.add(API, 90.0, "GET /items 200")
    shapes.add(API, 110.0, "listening on port 80")
    for each in failed:
        shapes.add(API, each.sent_s, "GET /items 500")
        shapes.add(DB, each.sent_s, f"[{each.sent_s}] column price does not exist")
        shapes.add("deployment/other", each.sent_s, "unrelated")
    known = {"serving": {NAME: [API]}, "dependencies": [Dependency("db", (API,), DB)]}
    run = evidence("step", failed, new_lines=shapes.list_since(100.0), **known)
    quoted = quote_new_lines(run, Failure(Symptom.LOST_REQUESTS, "", failed))
    assert quoted == ['db began to log "[110.0] column price does not exist"']


def test_an_upgrade_that_is_stuck_is_never_known_and_quotes_the_crash() -> None:
    crashed = timeline("new", created_s=101.0, ready=[], endpoint=[], exits=[Exit("api", 105.0, 1, "Error")])
    lines = [
        LogLine(API, 102.0, "GET / 200", 900),
        LogLine(API, 104.9, "GET /a 200", 900),
        LogLine(API, 104.9, "locked"),
    ]
    fields = {"stuck": "no progress", "new_lines": lines, "targets": [API], "subject": API}
    old = evidence("rollout", stream(100, 130), [timeline("a"), timeline("b"), crashed], **fields)
    assert judge(ROLLOUT, old, old).scenarios[0].outcome == "known"
    result = judge(plan_change()[0], replace(old, category=Category.STEP, own=ChangeFacts()), old)
    assert result.verdict == "failed"
    assert quote_new_lines(old, Failure(Symptom.STUCK, "")) == ['before that, it logged "locked"']


def test_an_early_exit_is_known_by_the_requests_that_it_cuts() -> None:
    early, cut = Key("exits-while-endpoint", API), Key("cuts-requests-in-flight", API)
    assert early.is_like(cut) and cut.is_like(early)
    assert not early.is_like(cut._replace(workload=DB)) and not cut.is_like(Key("drops-kept-connections", API))


def test_a_cost_counts_only_if_each_measurement_shows_it() -> None:
    assert Cost(2.0, 1.0, 0.5, None).lower_to(Cost(3.0, 1.0, 0.1, 4.0)) == Cost(2.0, 1.0, 0.1, 4.0)


@pytest.mark.parametrize(("claim", "rules"), [("data", []), ("other", ["volume-is-dropped"])])
def test_a_dropped_volume_is_a_risk_even_if_no_request_fails(claim: str, rules: list[str]) -> None:
    def mount(name: str, claim: str, **times):
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
        return replace(timeline(name, **times), pod=pod(API, volumes=volumes))

    pods = [mount("a", "data", deleted_s=105.0, gone_s=110.0), mount("b", claim, created_s=101.0)]
    run = evidence("step", stream(100, 130, pods="b"), pods, hit=["a"], own=ChangeFacts())
    assert [each.rule for each in judge(plan_change()[0], run, run).risks] == rules


@pytest.mark.parametrize(("via", "fate"), [(Via.SERVICE, Fate.HARMLESS), (Via.PROXY, Fate.RETRIED)])
def test_a_new_pod_may_close_a_connection_that_it_has_answered_on(via: Via, fate: Fate) -> None:
    retried = request(NAME, 106.0, 0.01, pod="a", failed_pods=("b",), is_reused=True, via=via)
    assert find_fate(evidence("rollout", [retried], [timeline("a"), timeline("b", created_s=101.0)]), retried) is fate
