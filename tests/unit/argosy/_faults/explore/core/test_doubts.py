"""Tests when an exploration without findings is inconclusive."""

import pytest

from argosy._base.verdict import Doubt
from argosy._faults.explore.core.doubts import find_scenario_doubts
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.report import Report, build_json, build_junit, format_report
from argosy._faults.explore.core.trace import Call, Effect, Step, Trace
from tests.unit.argosy._faults.explore.core.traces import ref


@pytest.mark.parametrize(
    ("planned", "results", "reason"),
    [
        (0, [], "Nothing was tested"),
        (9, ["passed"], "The budget ran out after 1 of 9"),
        (2, ["not reached", "not confirmed"], "No fault point has a result"),
        (1, ["passed"], ""),
        (9, ["passed", "passed"], "The budget ran out after 2 of 9"),
        (3, ["passed", "not reached", "not confirmed"], "Most points of the check `faults` have no result"),
        (3, ["passed", "passed", "not reached"], ""),
        (3, ["passed", "passed", "not confirmed"], "A run failed at 1 of 3 fault points"),
        (3, ["passed", "passed", "outdated"], "The budget ran out after 2 of 3"),
    ],
)
def test_every_report_says_when_too_little_was_tested(planned: int, results: list, reason: str) -> None:
    points = [Point("crash", step) for step in range(planned)]
    report = Report(points=points, results=dict(zip(points, results, strict=False)))
    assert build_json(report, str)["verdict"] == ("inconclusive" if reason else "passed")
    for text in (format_report(report, str), build_junit(report, str).decode()):
        assert (f"Inconclusive: {reason}" in text) == bool(reason)


def test_startup_writes_and_heartbeats_are_no_reaction() -> None:
    info = ref("ConfigMap", "info")
    trace = Trace([Step("start"), Step("apply")], effects=[Effect("created", 0, info)])
    trace.calls = [Call(step, "patch", info, is_change=True) for step in (0, 1)]
    assert not find_scenario_doubts([trace], is_test=False)
    trace.restless = {(info.resource, "data.time")}
    assert find_scenario_doubts([trace], is_test=False) and find_scenario_doubts([trace], is_test=True)
    trace.calls.append(Call(0, "patch", ref("App", "web"), "status", is_change=True))
    assert find_scenario_doubts([trace], is_test=False) and not find_scenario_doubts([trace], is_test=True)


def test_junit_leads_with_the_doubt_about_the_scenario() -> None:
    report = Report(scenario_doubts=[Doubt("It is idle.", "Check it.")])
    assert b'message="Inconclusive: It is idle. Check it."' in build_junit(report, str)
