"""Grades the JSON result of a check, and prints the table. This is pure, so that it also serves saved runs."""

from collections.abc import Iterable, Mapping
from enum import StrEnum
from typing import Any

from tests.exam.cases import Case, Finding, Sort

type Result = Mapping[str, Any]
"""What `argosy check -o json` prints."""


class Grade(StrEnum):
    """How well the check did in one case."""

    RIGHT_CAUSE = "right cause"
    REFUSED = "rightly refused"
    CAUGHT_OTHERWISE = "caught otherwise"
    INCONCLUSIVE = "inconclusive"
    MISSED = "missed"
    PASSED = "passed"
    FAILED = "failed"


OF_MISTAKES = (Grade.RIGHT_CAUSE, Grade.REFUSED, Grade.CAUGHT_OTHERWISE, Grade.INCONCLUSIVE, Grade.MISSED)
OF_APPLICATIONS = (Grade.PASSED, Grade.INCONCLUSIVE, Grade.FAILED)
GOOD = (Grade.RIGHT_CAUSE, Grade.REFUSED, Grade.PASSED)
OF_CHANCE = ("rare-lost-request", "rare-unreadiness")
"""These risks report one event that really happened, and that may happen to any application."""
NO_VERDICT = "no-verdict"
"""What a mistake finds if the application never works, so that the check must refuse to judge it."""


def list_findings(case: Case, result: Result) -> set[Finding]:
    """Return the causes of a result's failed scenarios, and its risks except for those that every case has."""
    failed = (each for each in result["scenarios"] if each["outcome"] == "failed")
    findings = [each for scenario in failed for each in scenario["findings"] if not each.get("is_accepted")]
    failures = {Finding(each["rule"], each["workload"]) for each in findings}
    # A finding has a name for each of its causes, which begins with the rule and the workload.
    failures |= {Finding(*name.split()[:2]) for each in findings if each["rule"] for name in each.get("names", ())}
    risks = {Finding(each["rule"], each["workload"], is_risk=True) for each in result["risks"]}
    return failures | {each for each in risks - case.known_risks if each.rule not in OF_CHANCE}


def grade(case: Case, result: Result) -> Grade:
    """Return the grade of one result."""
    found, verdict = list_findings(case, result), result["verdict"]
    if not case.expected:
        # A risk that is not true is a false alarm too, and fails a strict check.
        if found or verdict == "failed":
            return Grade.FAILED
        return Grade.PASSED if verdict == "passed" else Grade.INCONCLUSIVE
    if verdict == "inconclusive" and result["doubts"] and [each.rule for each in case.expected] == [NO_VERDICT]:
        return Grade.REFUSED
    # The check leaves out a risk that a scenario has shown as a failure.
    if all(each in found or each._replace(is_risk=False) in found for each in case.expected):
        return Grade.RIGHT_CAUSE
    # A risk stops no release, so it counts only if it names the mistake, or its workload where a risk is due.
    has_telling_risk = any(
        one.workload == each.workload and (each.is_risk or one.rule == each.rule)
        for one in found
        for each in case.expected
    )
    if verdict == "failed" or has_telling_risk:
        return Grade.CAUGHT_OTHERWISE
    return Grade.MISSED if verdict == "passed" else Grade.INCONCLUSIVE


def describe(case: Case, result: Result) -> str:
    """Say what a case should have given, and what it gave."""
    found = sorted(map(str, list_findings(case, result)))
    found += [f"{each['kind']} inconclusive" for each in result["scenarios"] if each["outcome"] == "inconclusive"]
    return f"expected {', '.join(map(str, case.expected)) or 'nothing'}; found {', '.join(found) or 'nothing'}"


def format_table(results: Iterable[tuple[Case, Result]]) -> str:
    """Return the table in Markdown, and then the cases behind each figure that is not a good one."""
    results = sorted(results, key=lambda pair: pair[0].name)
    table, names = [f"| {'Cases':<20} | {'Result':<16} | Count |", f"|{'-' * 22}|{'-' * 18}|------:|"], []
    for title, sorts, grades in (
        ("Mistakes", (Sort.MANIFEST, Sort.PROGRAM), OF_MISTAKES),
        ("Changes", (Sort.CHANGE,), OF_MISTAKES),
        ("Beside a tolerance", (Sort.TOLERATED,), OF_MISTAKES),
        ("Correct applications", (Sort.CORRECT,), OF_APPLICATIONS),
        ("Correct variants", (Sort.CORRECTED,), OF_APPLICATIONS),
    ):
        for wanted in grades:
            own = [each for each in results if each[0].sort in sorts and grade(*each) is wanted]
            table.append(f"| {title:<20} | {wanted:<16} | {len(own):>5} |")
            if own and wanted not in GOOD:
                names += ["", f"{title}, {wanted}:", *(f"  {each[0].name}: {describe(*each)}" for each in own)]
    return "\n".join([*table, *names])
