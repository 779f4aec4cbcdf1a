"""The search for a single write, on a model of a suite that prints what a test binary with the hook does."""

import asyncio
import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import count
from pathlib import Path

import pytest

from argosy._faults.explore.core.points import Point, parse_point
from argosy._faults.explore.core.report import Report, build_json, build_junit, format_report
from argosy._faults.explore.gotest.confirmation import CannotIsolate, Confirmation, Confirmed, Unconfirmed
from argosy._faults.explore.gotest.plans import Plan, find_round, plan_points
from argosy._faults.explore.gotest.runner import Run
from argosy._faults.explore.gotest.transcript import Name, Request, Transcript
from argosy._faults.explore.html_report import render_report

FIRST, TEST = Name("TestFirst"), Name("TestA")
Write = tuple[str, int]


@dataclass
class ModelRunner:
    """Its test creates some ConfigMaps and Secrets, and fails if `breaks` says so of the writes that failed."""

    log: Path
    breaks: Callable[[list[Write]], bool]
    writes: int = 3
    needs_first: bool = False
    root = "/src"

    async def run(self, plan: Plan, selected: Sequence[Name]) -> Run:
        lines, failed = ["\x16=== RUN   TestA"], []
        for index, resource in enumerate(("configmaps", "secrets")):
            for nth in range(1, self.writes + 1):
                is_due = nth == plan.nth if plan.nth else find_round(index, nth) == plan.round
                fires = bool(plan.fault) and plan.resource in ("", resource) and is_due
                request = {"event": "request", "verb": "create", "resource": resource, "name": f"n{nth}", "nth": nth}
                lines.append(f"\x16argosy {json.dumps(request | {'has_fired': fires, 'is_applied': not fires})}")
                lines += ["cannot create it"] * fires
                failed += [(resource, nth)] * fires
        fails = self.breaks(failed) or (self.needs_first and FIRST not in selected)
        lines += ["    a_test.go:1: timed out", f"\x16--- {'FAIL' if fails else 'PASS'}: TestA (1.00s)"]
        self.log.write_text("\n".join(lines))
        transcript = Transcript()
        for line in lines:
            transcript.feed(line)
        return Run(transcript, self.log, "", 0.0)


def search(runner: ModelRunner) -> Confirmed:
    async def list_tests() -> dict[Name, str]:
        return {FIRST: FIRST.test, TEST: TEST.test}

    point = Point("error", 0, package="example.com/a", test=TEST.test)
    return asyncio.run(Confirmation(runner, point, list_tests, ()).search(None))


@pytest.mark.parametrize(("writes", "needs_first"), [(3, False), (3, True), (30, False)])
def test_the_one_harmful_write_is_named(tmp_path: Path, writes: int, needs_first: bool) -> None:
    found = search(ModelRunner(tmp_path / "log", lambda failed: ("secrets", 2) in failed, writes, needs_first))
    assert (found.point.resource, found.point.nth) == ("secrets", 2)
    assert parse_point(str(found.point)) == found.point
    assert found.failure.detail == "the controller never makes up for its failed creation of secrets n2"
    assert found.failure.output == ["cannot create it"]


def test_a_failure_that_needs_two_writes_is_unconfirmed(tmp_path: Path) -> None:
    with pytest.raises(Unconfirmed, match="passes whichever single write fails"):
        search(ModelRunner(tmp_path / "log", lambda failed: len(failed) > 1, writes=12))


def test_every_report_quotes_an_unconfirmed_failure() -> None:
    point = Point("error", 0, package="example.com/a", test=TEST.test)
    report = Report(points=[point], results={point: "not confirmed"}, unconfirmed={point: "it is flaky"})
    report.unconfirmed_evidence[point] = ["a_test.go:1: timed out"]
    for render in (format_report, build_json, build_junit, render_report):
        text = str(render(report, str))
        assert "it is flaky" in text and "a_test.go:1: timed out" in text


def test_a_flaky_test_is_unconfirmed(tmp_path: Path) -> None:
    runs = count()
    with pytest.raises(Unconfirmed, match="flaky"):
        search(ModelRunner(tmp_path / "log", lambda _: next(runs) % 3 > 0))


def test_a_test_that_never_passes_apart_from_its_suite_is_not_examined(tmp_path: Path) -> None:
    with pytest.raises(CannotIsolate):
        search(ModelRunner(tmp_path / "log", lambda _: True))


@pytest.mark.parametrize(("writes", "rounds"), [(0, 0), (2, 2), (100, 5), (500, 1)])
def test_a_suite_gets_the_rounds_that_its_writes_need(writes: int, rounds: int) -> None:
    requests = [Request("create", "secrets", nth=nth + 1, is_applied=True) for nth in range(writes)]
    assert [point.step for point in plan_points("a", ["error"], requests)] == list(range(rounds))
