"""Tests how a failed run's requests are shown beside a clean run's."""

from msgspec.structs import replace

from argosy._base.verdict import Doubt
from argosy._faults.explore.core.alignment import MAX_ROWS, build_timeline
from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.findings import Difference, Failure, Finding
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.report import Report
from argosy._faults.explore.core.timeline import Timeline
from argosy._faults.explore.core.trace import Call
from argosy._faults.explore.html_report import render_report, save_report
from tests.unit.argosy._faults.explore.core.traces import ref, trace_of

MISSING = Difference("count", ref("Secret", "b"), "", "1", "0")


def call(verb: str, name: str, code: int = 200) -> Call:
    return Call(1, verb, ref("Secret", name), code=code, is_change=verb != "get" and code == 200)


def align(clean: list[Call], before: list[Call], after: list[Call], difference: Difference) -> Timeline:
    calls = [replace(item, at_s=index) for index, item in enumerate([*before, *after], start=1)]
    failure = Failure("differs", 1, [difference])
    return build_timeline(Baseline([trace_of([], calls=clean)]), trace_of([], calls=calls), failure, len(before))


def test_a_retry_is_the_first_difference_and_the_write_that_never_came_is_blamed() -> None:
    first = [call("get", "a", 404), call("create", "a")]
    timeline = align([*first, call("create", "b")], first, [call("get", "a")] * 3, MISSING)
    assert [row.differs for row in timeline.rows] == [False, False, True, True]
    retry = timeline.rows[2]
    assert retry.follows_fault and retry.is_first_difference and retry.actual.count == 3
    assert (timeline.blamed.blame, timeline.blamed.call) == ("Missing write", call("create", "b"))


def test_a_rejected_write_stays_beside_its_clean_counterpart() -> None:
    (row,) = align([call("create", "b")], [call("create", "b", 500)], [], MISSING).rows
    assert row.clean and row.is_first_difference and row.blame == "Failed write"


def test_the_extra_deletion_is_shown_however_late_it_comes() -> None:
    clean = [call("delete", "b"), call("create", "b")]
    after = [*(call("get", str(number)) for number in range(500)), call("delete", "b")]
    timeline = align(clean, clean, after, Difference("deleted", ref("Secret", "b"), "", "1", "2"))
    assert (timeline.blamed.blame, timeline.blamed.call.at_s) == ("Harmful write", 503)
    assert len(timeline.rows) < 2 * MAX_ROWS
    assert sum(1 + row.omitted_before for row in timeline.rows) == 503


def test_the_page_links_to_the_write_and_escapes_the_operators_text(tmp_path) -> None:
    timeline = replace(align([], [], [call("delete", "b")], MISSING), fragment="t=1")
    failure = Failure("differs", 1, [MISSING], output=["\x1b[31m<script>\udcff"])
    finding = Finding(Point("crash", 1), failure, recording="/results/crash-1.html", timeline=timeline)
    report = Report(["start", "apply"], [finding.point], {finding.point: "failed"}, [finding])
    report.scenario_doubts = [Doubt("The sample never works.", "")]
    page = render_report(report, str)
    assert "The sample never works." in page.partition("</header>")[0]
    for part in ('href="crash-1.html#t=1"', 'href="#write-1"', 'id="write-1"', "<pre>&lt;script&gt;</pre>"):
        assert part in page
    (tmp_path / "file").touch()
    report.html_path = f"{tmp_path}/file/report.html"
    assert "cannot write" in save_report(report, str) and not report.html_path
