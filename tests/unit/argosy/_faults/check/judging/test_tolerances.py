"""An acceptance covers only what its cause explains, and a single lost request has to recur."""

import pytest

from argosy._faults.check.judging.attempts import Attempt, needs_another, settle
from tests.support.scenarios import API, Scenario
from tests.unit.argosy._faults.check.saved import NO_HOOK, accepting
from tests.unit.argosy._faults.engine.builders import assess_evidence

ACCEPTS = accepting(NO_HOOK).accepts_finding
REST = f"lost-requests in rollout {API}"


def roll(explained: int = 0, unexplained: int = 0, **fields) -> Attempt:
    run = Scenario("rollout")
    run.delete(run.old[0], 105, 105.1)
    run.send(run.old[0], [105.5 + each / 100 for each in range(explained)], "HTTP 502")
    run.send(run.old[1], [120 + each / 10 for each in range(unexplained)], "HTTP 500")
    run.send(run.old[2], range(100, 160))
    return assess_evidence(run.build(subject=API, **fields))


def list_names(attempt: Attempt) -> list[str]:
    return [str(key) for each in attempt.findings for key in each.by_key]


def test_many_requests_without_a_cause_are_a_finding_of_their_own() -> None:
    assert list_names(roll(20, 2)) == [NO_HOOK] and list_names(roll(20, 10)) == [NO_HOOK, REST]
    assert [each.failure.size for each in roll(20, 10).findings] == [20, 10]


@pytest.mark.parametrize("unexplained", [2, 10])
def test_an_accepted_cause_does_not_cover_the_other_requests(unexplained: int) -> None:
    runs = [roll(20, unexplained), roll(20, unexplained)]
    assert needs_another(runs[:1], set(), ACCEPTS) and not needs_another([roll(20)], set(), ACCEPTS)
    settled = settle(runs, set(), (), ACCEPTS)
    assert (settled.outcome, list_names(settled)) == ("failed", [REST, NO_HOOK])
    assert settle(runs, set(), (), accepting(NO_HOOK, REST).accepts_finding).outcome == "accepted"


def test_an_accepted_cause_hides_no_doubt_and_confirms_no_other_failure() -> None:
    assert settle([roll(20, doubt="it replaced no pod")], set(), (), ACCEPTS).outcome == "inconclusive"
    assert settle([roll(20, 3), roll(20), roll(20)], set(), (), ACCEPTS).outcome == "inconclusive"


@pytest.mark.parametrize(
    ("lost", "outcome", "risks"),
    [
        ((1, 0, 0), "passed", ["rare-lost-request"]),
        ((1, 0), "inconclusive", []),
        ((1, 0, 1), "failed", []),
        ((2, 0, 0), "inconclusive", []),
    ],
)
def test_a_single_lost_request_that_does_not_recur_is_a_risk(lost, outcome: str, risks: list[str]) -> None:
    settled = settle([roll(0, each) for each in lost], set())
    assert (settled.outcome, [each.rule for each in settled.risks]) == (outcome, risks)
