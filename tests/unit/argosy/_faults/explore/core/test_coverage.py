"""Tests the stated coverage, and the flags for CI."""

import pytest

from argosy._faults.explore.core.coverage import Result, Shard, parse_coverage, parse_shard
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.report import Report, build_json, format_report
from argosy._faults.report.ids import parse_ids


def test_each_kind_of_check_must_reach_the_stated_coverage() -> None:
    points = [Point(fault, step) for fault in ("crash", "spec-change") for step in range(4)]
    report = Report(points=points, results=dict.fromkeys(points[:5], "passed"), min_coverage=50)
    assert report.doubts[0].reason.endswith("before 50% coverage of these checks: spec.")
    report.results[points[5]] = "passed"
    assert report.verdict == "passed"
    expected = {"planned": 4, "tried": 2, "results": {"passed": 2, "not run": 2}}
    assert build_json(report, str)["coverage"]["spec"] == expected


@pytest.mark.parametrize("result", ["not reached", "not confirmed"])
def test_a_point_without_a_result_is_no_coverage(result: Result) -> None:
    points = [Point("crash", step) for step in range(8)]
    results: list[Result] = [result, result, "passed", "passed"]
    report = Report(points=points, results=dict(zip(points, results, strict=False)), min_coverage=50)
    assert report.verdict == "inconclusive"
    report.results[points[4]] = "passed"
    assert bool(report.doubts) == (result == "not confirmed")
    text = format_report(report, str)
    assert "3 of 8 tested" in text and "No findings at 3 of 8 fault points" in text


def test_flags_are_parsed_or_rejected_by_name() -> None:
    assert (parse_shard(" 2/4", ""), parse_coverage("12.5%", ""), parse_coverage("0", "")) == (Shard(2, 4), 12.5, 0)
    assert parse_ids(["3FA91C, 000000-111111"], "") == ["3fa91c", "000000-111111"]
    for parse, texts in (
        (parse_shard, ["0/2", "3/2", "1/0", "2"]),
        (parse_coverage, ["-1", "101", "nan"]),
        (parse_ids, [[""], ["3fa91c-"], ["crash,step=1"]]),
    ):
        for text in texts:
            with pytest.raises(ValueError, match=r"--flag .*must be"):
                parse(text, "--flag")
