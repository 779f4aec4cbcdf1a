"""Test what becomes of repeated calls, of a broken `--once`, and of calls that multiply."""

from dataclasses import replace

import pytest

from argosy._diagnosis.traffic.samples import Outcome
from argosy._faults.engine.evidence import Aftermath, CallCount, CallGrowth, Dependency, Period, Repeat, Write
from argosy._faults.engine.judges.calls import MAX_GROWTH, measure_factor
from argosy._faults.engine.traffic.ledger import Ledger
from tests.unit.argosy._faults.engine.builders import NAME, assess_evidence, evidence, request, stream

REPEAT = Repeat("7", "deployment/worker", "mail", "POST", 104.0, 105.0, True, True, False)
CALM = Period(100.0, 130.0)
DB = Dependency("db", ("deployment/api",))
TWICE = replace(request("GET /mail/{key}", 120.0, 0.1), outcome=Outcome.REPEATED)


def judge(kind: str, requests=None, **fields) -> tuple[str, list[str], list[str]]:
    attempt = assess_evidence(evidence(kind, requests or stream(97.0, 130.0), **fields))
    causes = [f"{each.rule} {each.workload}" for finding in attempt.findings for each in finding.causes]
    return attempt.outcome, causes, [each.rule for each in attempt.risks]


def test_a_call_that_is_repeated_without_any_fault_fails() -> None:
    assert judge("without-faults", periods=[CALM], repeats=[REPEAT]) == (
        "failed",
        ["repeated-work deployment/worker"],
        [],
    )


@pytest.mark.parametrize(
    ("kind", "periods"),
    [
        ("replies-lost", []),
        ("rollout", []),
        ("without-faults", [replace(CALM, begun_s=104.5)]),
        ("without-faults", [replace(CALM, is_installation=True)]),
        ("without-faults", [replace(CALM, aftermath=Aftermath(90.0, 120.0, (), ()))]),
    ],
)
def test_after_a_disturbance_it_is_a_risk_unless_it_has_an_idempotency_key(kind: str, periods: list[Period]) -> None:
    assert judge(kind, periods=periods, repeats=[REPEAT]) == ("passed", [], ["repeated-work"])
    assert judge(kind, periods=periods, repeats=[replace(REPEAT, is_idempotent=True)]) == ("passed", [], [])


@pytest.mark.parametrize(("was_answered", "outcome"), [(True, "failed"), (False, "inconclusive")])
def test_a_busy_machine_explains_only_the_repetition_of_an_unanswered_call(was_answered: bool, outcome: str) -> None:
    repeats = [replace(REPEAT, was_answered=was_answered)]
    assert judge("without-faults", periods=[CALM], repeats=repeats, busy=[(100.0, 130.0)])[0] == outcome


@pytest.mark.parametrize(
    ("calls", "verdict"), [(300, ("failed", ["retry-storm deployment/api"])), (100, ("inconclusive", []))]
)
def test_a_storm_is_counted_so_that_a_busy_machine_does_not_explain_it(calls: int, verdict: tuple) -> None:
    growth = CallGrowth("deployment/api", "db", CallCount(5, 50, 2, 50, 0), None, CallCount(10, calls, 2, 100, 0))
    requests = [*stream(97.0, 104.0), *stream(104.0, 130.0, "HTTP 503")]
    fields = {"dependency": DB, "has_recovered": False, "trouble": "it fails", "stall_s": 4.0, "is_overloaded": True}
    assert judge("overload", requests, calls=[growth], **fields)[:2] == verdict


@pytest.mark.parametrize(("is_overloaded", "outcome"), [(False, "not covered"), (True, "inconclusive")])
def test_a_capacity_that_a_busy_machine_has_lowered_is_no_reason_to_leave_overload_out(
    is_overloaded: bool, outcome: str
) -> None:
    assert judge("overload", dependency=DB, gap="it leaves no room", is_overloaded=is_overloaded)[0] == outcome


def test_no_fault_excuses_a_broken_once() -> None:
    doubled = [Write("7", request(NAME, 104.0, 0.1), TWICE.name, last_read=TWICE)]
    fields = {"dependency": DB, "dependencies": [DB], "serving": {NAME: ["deployment/api"]}}
    assert judge("replies-lost", doubled=doubled, **fields)[:2] == ("failed", ["repeated-work deployment/api"])
    assert (
        judge("replies-lost", [*stream(97.0, 130.0), replace(TWICE, name=NAME, sent_s=105.0)], **fields)[0]
        == "failed"
    )


def test_a_key_of_once_gets_a_last_look_that_can_only_find_it_doubled() -> None:
    ledger = Ledger(TWICE.name, patience_s=60.0, counts=True)
    for key in ("late", "expired", "early"):
        ledger.add_write(key, request(NAME, 1.0, 0.1))
    ledger.begin_audit(0.0, 2.0)
    for key in ledger.take_due(2.0):
        ledger.add_read(key, TWICE if key == "early" else request(TWICE.name, 2.0, 0.1))
    assert all(each.is_kept for each in ledger.list_audited())
    ledger.end_audit()
    assert [each.key for each in ledger.take_doubled(0.0)] == ["early"]
    assert not ledger.take_due(200.0)
    ledger.begin_audit(150.0, 200.0)
    assert not ledger.list_audited()
    assert sorted(ledger.take_due(200.0)) == ["expired", "late"]
    ledger.add_read("late", TWICE)
    assert ledger.call_last_looks(201.0)
    ledger.add_read("expired", request(TWICE.name, 200.0, 0.1, "HTTP 404"))
    assert not ledger.call_last_looks(201.0)
    assert not ledger.take_doubled(150.0)
    assert [each.key for each in ledger.take_doubled(0.0)] == ["late"]


@pytest.mark.parametrize(
    ("usual", "later", "is_risk"),
    [
        (CallCount(5, 50, 2, 50, 0), CallCount(10, 400, 2, 100, 0), True),
        (CallCount(5, 50, 2, 50, 0), CallCount(10, 305, 2, 100, 0), False),  # Three attempts
        (CallCount(5, 50, 2, 50, 0), CallCount(10, 800, 2, 400, 0), False),  # More requests
        (CallCount(5, 50, 2, 25, 25), CallCount(10, 500, 2, 50, 450), False),  # More looks for keys
        (CallCount(5, 0, 0, 10, 0), CallCount(10, 40, 4, 20, 0), False),  # Idle pods reconnect.
        (CallCount(5, 0, 0, 10, 0), CallCount(10, 900, 2, 20, 0), True),  # They do that without a pause.
        (CallCount(5, 9, 2, 0, 0), CallCount(10, 900, 2, 20, 0), False),
    ],
)
def test_calls_count_for_each_request(usual: CallCount, later: CallCount, is_risk: bool) -> None:
    calls = [CallGrowth("deployment/api", "db", usual, later, None)]
    assert (
        judge("dependency-refuses", dependency=DB, calls=calls, is_overloaded=True)[2]
        == ["retries-multiply"] * is_risk
    )
    assert not is_risk or measure_factor(usual, later) > MAX_GROWTH
