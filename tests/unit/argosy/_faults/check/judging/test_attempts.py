"""Test what several runs of a scenario show together, and what later scenarios learn from them."""

import pytest

from argosy._faults.check.judging.attempts import needs_another, settle
from argosy._faults.check.judging.records import Record, list_lessons
from argosy._faults.check.logbook import Decision
from argosy._faults.engine.learnt import Learnt
from argosy._faults.engine.needs import CallFacts
from argosy.deploy.faults.fault import FaultError
from tests.unit.argosy._faults.engine.builders import NAME, assess_evidence, evidence, stream


@pytest.mark.parametrize(
    ("runs", "is_confirmed", "outcome", "is_over"),
    [
        ("p", False, "passed", True),
        ("f", False, "failed", False),  # A saved run ends like this if its failure was accepted.
        ("ff", False, "failed", True),
        ("fp", False, "inconclusive", False),
        ("fp", True, "failed", True),
        ("fpp", False, "inconclusive", True),
        ("fpf", False, "failed", True),
    ],
)
def test_a_failure_counts_unless_its_repetitions_pass(
    runs: str, is_confirmed: bool, outcome: str, is_over: bool
) -> None:
    failed = assess_evidence(evidence("rollout", [*stream(100, 129), *stream(129, 130, "HTTP 500", pods=[""])]))
    attempts = [failed if each == "f" else assess_evidence(evidence("rollout", stream(100, 130))) for each in runs]
    confirmed = failed.keys if is_confirmed else set()
    assert (settle(attempts, confirmed).outcome, needs_another(attempts, confirmed)) == (outcome, not is_over)


def test_what_was_learnt_survives_a_replay_command() -> None:
    usual = {"serving": {NAME: []}, "baseline": stream(0, 1)}
    kinds = ("dependency-refuses", "dependency-hangs", "dependency-slow")
    runs = [evidence(kind, stream(100, 130), **usual) for kind in kinds]
    runs.append(evidence(kinds[0], stream(100, 130, "HTTP 500"), subject="queue", has_recovered=False, **usual))
    runs.append(evidence(kinds[0], stream(100, 130), subject="cache", gap="unused", own=CallFacts(True), **usual))
    learnt = Learnt(list_lessons([Record(Decision(each.run.planned), each) for each in map(assess_evidence, runs)]))
    texts = sorted(map(str, learnt.facts))
    assert texts == ["cache=unused", f"db=not-needed-by={NAME}", "db=unneeded", "queue=harmful"]
    assert Learnt.parse(texts) == learnt
    assert [learnt.may_need(NAME, name) for name in ("cache", "db", "queue")] == [False, False, True]
    with pytest.raises(FaultError, match="--learnt db: expected"):
        Learnt.parse(["db"])
