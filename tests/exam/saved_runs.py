"""Judges the exam's saved runs again. Run this module to renew the expected verdicts, and to see what has changed."""

import difflib
import functools
from typing import Any

import msgspec

from argosy._base import yaml_io
from argosy._faults.check.judging.conclusion import Conclusion, conclude
from argosy._faults.check.reporting import saved_run
from tests.exam import grades
from tests.exam.cases import load_cases
from tests.exam.running import SAVED

EXPECTED = SAVED / "expected.yaml"


def list_names() -> list[str]:
    """Return the cases that have a saved run."""
    return sorted(each.name.removesuffix(saved_run.SUFFIX) for each in SAVED.glob(f"*{saved_run.SUFFIX}"))


def judge(name: str) -> Conclusion:
    """Judge a case's saved run."""
    saved = saved_run.read(str(SAVED / f"{name}{saved_run.SUFFIX}"))
    return conclude(saved.logbook, saved.policy)


judge_once = functools.cache(judge)


def to_json(conclusion: Conclusion) -> grades.Result:
    """Return what a grade is computed from."""
    return msgspec.to_builtins(conclusion.result) | {"verdict": conclusion.result.verdict}


def summarize(name: str) -> dict[str, Any]:
    """Return what must stay the same when a case's saved run is judged again. That includes no sentence."""
    conclusion = judge_once(name)
    result = conclusion.result
    summary = {
        "grade": grades.grade(load_cases()[name], to_json(conclusion)).value,
        "verdict": result.verdict,
        "not passed": [f"{each.kind}: {each.outcome}" for each in result.scenarios if each.outcome != "passed"],
        "findings": sorted({one for each in result.scenarios for finding in each.findings for one in finding.names}),
        "risks": sorted(each.name for each in result.risks),
    }
    return {key: value for key, value in summary.items() if value}


def main() -> None:
    """Write the expected verdicts, and print the difference and the exam's table."""
    before = EXPECTED.read_text(encoding="utf-8") if EXPECTED.exists() else ""
    after = yaml_io.dump({name: summarize(name) for name in list_names()}, sort_keys=False).decode()
    EXPECTED.write_text(after, encoding="utf-8")
    print("".join(difflib.unified_diff(before.splitlines(True), after.splitlines(True), "before", "now", n=6)))
    print(grades.format_table((load_cases()[name], to_json(judge_once(name))) for name in list_names()))


if __name__ == "__main__":
    main()
