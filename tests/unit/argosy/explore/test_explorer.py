"""Test how an exploration judges the outcomes of its runs."""

import asyncio
from collections.abc import Callable

from argosy.explore.core.findings import Difference, Failure
from argosy.explore.core.points import Point
from argosy.explore.core.report import Report, build_json, format_report
from argosy.explore.explorer import Listener, _Exploration
from argosy.explore.run.job import Job, Outcome
from argosy.explore.settings import Settings
from tests.unit.argosy.explore.core.traces import ref

RACE = Failure("differs", 1, [Difference("field", ref("App", "web"), "status.phase", '"Running"', '"Pending"')])
EXIT = Failure("exit", 1, detail="the operator exits with code 1")
EARLY, LATE = Point("lag", 1), Point("crash", 2)


class ScriptedPool:
    """Gives each point a fixed outcome. Runs without a fault pass."""

    max_runs = 1

    def __init__(self, outcomes: dict[Point, Outcome]) -> None:
        self._outcomes = outcomes

    async def run(self, build_job: Callable[[], Job], *_: object, **__: object) -> Outcome:
        return self._outcomes.get(build_job().point, Outcome())


def judge(outcomes: dict[Point, Outcome]) -> Report:
    report = Report(["start", "apply a.yaml", "delete a.yaml"], list(outcomes))

    async def test_each_point() -> None:
        exploration = _Exploration(ScriptedPool(outcomes), Settings(actions=[]), Listener(), report)
        async with exploration.tasks:
            for point in outcomes:
                await exploration._test(point)

    asyncio.run(test_each_point())
    return report


def test_a_failure_after_its_fault_joins_the_finding_with_the_same_cause() -> None:
    report = judge({EARLY: Outcome(RACE), LATE: Outcome(RACE)})
    assert [(finding.point, finding.similar) for finding in report.findings] == [(EARLY, [LATE])]
    assert "no fault" not in format_report(report, str)


def test_a_failure_before_its_fault_is_not_blamed_on_it_and_marks_the_finding_as_a_race() -> None:
    report = judge({EARLY: Outcome(RACE), LATE: Outcome(RACE, is_tested=False, has_fired=False)})
    assert report.results == {EARLY: "failed", LATE: "not confirmed"}
    assert [finding.similar for finding in report.findings] == [[]]
    assert "probably a race that needs no fault: it also happened in 1 run" in format_report(report, str)
    assert build_json(report, str)["findings"][0]["runs_without_fault"] == 1


def test_another_failure_without_a_fault_gets_a_note_of_its_own() -> None:
    unprovoked = Outcome(EXIT, is_tested=False, has_fired=False)
    report = judge({EARLY: Outcome(RACE), LATE: unprovoked, Point("error", 2): unprovoked})
    assert build_json(report, str)["findings"][0]["runs_without_fault"] == 0
    (note,) = report.notes
    assert note.startswith("A run failed in step 1 although no fault had fired: the operator exits with code 1.")
