"""Test how the exam grades the result of a check."""

from collections.abc import Sequence

import msgspec
import pytest

from argosy._faults.check.result import CheckFinding, CheckResult, CheckRisk, ScenarioResult
from tests.exam.cases import load_cases
from tests.exam.grades import Grade, Result, format_table, grade

WEB = "deployment/web"
type Pairs = Sequence[tuple[str, str]]


def build_result(outcome: str, causes: Pairs = (), risks: Pairs = ()) -> Result:
    """Return the JSON of a check with one scenario."""
    findings = [CheckFinding(id="", symptom="", text="", rule=rule, workload=name) for rule, name in causes]
    result = CheckResult(
        target="",
        scenarios=[ScenarioResult(kind="rollout", subject=WEB, outcome=outcome, text="", findings=findings)],
        risks=[CheckRisk(id="", rule=rule, workload=name, text="") for rule, name in risks],
    )
    return {"verdict": result.verdict, **msgspec.to_builtins(result)}


@pytest.mark.parametrize(
    ("case", "outcome", "causes", "risks", "expected"),
    [
        ("django", "passed", [], [("one-replica", "statefulset/postgres")], Grade.PASSED),
        ("django", "passed", [], [("memory-grows", WEB)], Grade.FAILED),
        ("django", "failed", [("", "")], [], Grade.FAILED),
        ("django", "inconclusive", [], [], Grade.INCONCLUSIVE),
        ("no-prestop.django", "failed", [("crashes", WEB), ("exits-while-endpoint", WEB)], [], Grade.RIGHT_CAUSE),
        ("no-prestop.django", "failed", [("exits-while-endpoint", "deployment/db")], [], Grade.CAUGHT_OTHERWISE),
        ("no-prestop.django", "failed", [("", "")], [], Grade.CAUGHT_OTHERWISE),
        ("no-prestop.django", "passed", [], [("exits-while-endpoint", WEB)], Grade.CAUGHT_OTHERWISE),
        ("no-prestop.django", "passed", [], [("no-pdb", WEB)], Grade.MISSED),
        ("no-prestop.django", "inconclusive", [], [], Grade.INCONCLUSIVE),
        ("leaks-memory.django", "passed", [], [("memory-grows", WEB)], Grade.RIGHT_CAUSE),
        ("leaks-memory.django", "failed", [("memory-grows", WEB)], [], Grade.RIGHT_CAUSE),
        ("leaks-memory.django", "passed", [], [("volume-grows", WEB)], Grade.CAUGHT_OTHERWISE),
        ("leaks-memory.django", "passed", [], [("one-replica", "statefulset/postgres")], Grade.MISSED),
        ("keeps-failed-requests.django", "passed", [], [("memory-grows", WEB)], Grade.CAUGHT_OTHERWISE),
    ],
)
def test_grade(case: str, outcome: str, causes: Pairs, risks: Pairs, expected: Grade) -> None:
    assert grade(load_cases()[case], build_result(outcome, causes, risks)) is expected


def test_the_table_counts_all_cases_and_names_those_that_went_wrong() -> None:
    cases, passed = load_cases(), build_result("passed")
    lines = format_table((cases[each], passed) for each in ("django", "php", "no-prestop.django")).splitlines()
    assert [int(each.split("|")[3]) for each in lines[2:23]] == [0, 0, 0, 0, 1, *[0] * 10, 2, *[0] * 5]
    assert lines[23:] == [
        "",
        "Mistakes, missed:",
        "  no-prestop.django: expected exits-while-endpoint deployment/web; found nothing",
    ]
