"""Tests the HTML reports of `argosy chaos test` and `argosy check` in Chromium."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Locator, expect

from argosy._faults.chaos_test import report as chaos_report
from argosy._faults.chaos_test.judging import checks, final_read, replicas
from argosy._faults.chaos_test.result import ClusterEvent
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.conclusion import conclude
from argosy._faults.check.reporting.report import Destinations, publish
from argosy._faults.check.result import Excused
from argosy._kube.versions.releases import RELEASE
from tests.page.browser import WIDTHS, open_page
from tests.page.recordings import MARKUP
from tests.unit.argosy._faults.chaos_test.applications import Application
from tests.unit.argosy._faults.check.saved import load_shop
from tests.unit.argosy._faults.engine.causes.jobs import lose_jobs

LONG_ERROR = "MOVED:" + "0123456789abcdef" * 20
A4_WIDTH = 718
"""In pixels, within margins of 1 cm."""


@dataclass(frozen=True)
class Report:
    """What a reader must find in a report, which was written with `MARKUP` as the user's text."""

    verdict: str
    findings: list[str]
    """Texts that must be on the first screen."""


def run_chaos_test(path: Path, *, loses_writes: bool) -> Report:
    application = Application()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(checks, "CATCH_UP_S", 0.5)
        for module in (replicas, final_read):
            patch.setattr(module, "POLL_S", 0.01)
        result = application.run(lambda: [data.clear() for data in application.data.values() if loses_writes])
    result.target = result.replay = result.faults[0].text = MARKUP
    result.events.append(ClusterEvent(0.5, "db-1", MARKUP))
    result.warn(MARKUP)
    result.operations[0].error = LONG_ERROR
    result.report = str(path)
    for file in chaos_report.plan_files(result):
        file.write()
    if loses_writes:
        return Report("Failed", [result.anomalies[0].text, f"fault 1, {MARKUP}"])
    return Report("Passed", ["Writes", "Downtime"])


def write_check(path: Path, *, has_failed: bool) -> Report:
    kinds = ("rollout", "dependency-refuses") if has_failed else ("zone-loss", "burst")
    logbook = load_shop(
        *kinds, target=MARKUP, requests=[MARKUP], notes=[MARKUP], replay=MARKUP, not_covered=["the worker"]
    )
    publish(conclude(logbook, Policy()), Destinations(str(path)))
    if has_failed:
        return Report("Failed", ["api exited", "the liveness probe of api", "Shown by rollout", "the worker"])
    return Report("Passed", ["the worker"])


REPORTS: dict[str, Callable[[Path], Report]] = {
    "check passed": partial(write_check, has_failed=False),
    "check failed": partial(write_check, has_failed=True),
    "chaos test passed": partial(run_chaos_test, loses_writes=False),
    "chaos test failed": partial(run_chaos_test, loses_writes=True),
}


@pytest.mark.parametrize("name", REPORTS)
def test_a_report_shows_its_verdict_and_findings_first(browser: Browser, tmp_path: Path, name: str) -> None:
    report = REPORTS[name](path := tmp_path / "report.html")
    for width in WIDTHS:
        with open_page(browser, path.as_uri(), width, awaited="h1") as page:
            expect(page.get_by_role("heading", level=1)).to_be_in_viewport()
            expect(page.get_by_role("heading", level=1)).to_contain_text(report.verdict)
            for finding in report.findings:
                expect(page.get_by_text(finding).first).to_be_in_viewport()
            expect(page.get_by_text(MARKUP).first).to_be_visible()
            expect(page.locator("img, script")).to_have_count(0)
            # On a narrow page, a table scrolls.
            assert width == WIDTHS[0] or page.locator("table").evaluate_all(
                "(all) => all.every((each) => each.offsetWidth <= each.parentElement.clientWidth)"
            )
            targets = page.locator("a[href^='#']").evaluate_all("(all) => all.map((a) => a.getAttribute('href'))")
            for target in set(targets):
                expect(page.locator(f"[id='{target[1:]}']")).to_be_visible()


def write_lost_jobs(path: Path) -> None:
    """Write a report with lost keys, a command's output, a risk's patch, an allowance and a very long request."""
    conclusion = conclude(lose_jobs(), Policy())
    result = conclusion.result
    result.scenarios[0].findings[0].output = f"Traceback:\n  {MARKUP}"
    result.scenarios[0].excused = [Excused("lost-pod", MARKUP, "failed-request", 3, ["api-0"])]
    result.needs = {f"GET ingress/shop/{LONG_ERROR}": {"db": {"dependency-refuses": "fails at once"}}}
    publish(conclusion, Destinations(str(path)))


def test_lost_keys_output_and_allowances_are_shown(browser: Browser, tmp_path: Path) -> None:
    write_lost_jobs(path := tmp_path / "report.html")
    with open_page(browser, path.as_uri(), 1280, awaited="h1") as page:
        problem = page.locator("#problem-1")
        assert count_marks(problem)["anomaly"] == problem.locator("table[id^='lost'] tr[id]").count() == 2
        assert problem.locator(".output").inner_text() == f"Traceback:\n  {MARKUP}"
        expect(problem.locator("h2")).not_to_contain_text("Traceback")
        page.get_by_text("What did not count: failed request (3)").click()
        expect(page.locator(".excused").get_by_text(MARKUP)).to_be_visible()
        expect(page.locator("#files")).to_contain_text("report.run.xz")
        expect(page.locator("header")).to_contain_text(f"Argosy {RELEASE}")


@pytest.mark.parametrize("write", [write_lost_jobs, partial(write_check, has_failed=False)], ids=["failed", "passed"])
def test_printing_loses_nothing(browser: Browser, tmp_path: Path, write: Callable[[Path], object]) -> None:
    write(path := tmp_path / "report.html")
    with open_page(browser, path.as_uri(), A4_WIDTH, awaited="h1") as page:
        hidden = "(all) => all.filter((each) => !each.checkVisibility()).length"
        assert page.locator("svg, pre, table").evaluate_all(hidden)
        page.emulate_media(media="print")
        assert not page.locator("svg, pre, table").evaluate_all(hidden)
        assert page.locator("svg, table").evaluate_all(
            "(all) => all.every((each) => each.getBoundingClientRect().right <= innerWidth)"
        )
        adjustments = page.locator(".legend span").evaluate_all(
            "(all) => all.map((each) => getComputedStyle(each, '::before').printColorAdjust)"
        )
        assert set(adjustments) == {"exact"}


def count_marks(plot: Locator) -> dict[str, int]:
    """Return the legend's count for each tone, which must also be drawn."""
    legend = plot.locator(".legend span:not(.event)")
    counts = {
        each.get_attribute("class"): int(each.text_content().split()[0].replace(",", "")) for each in legend.all()
    }
    assert set(counts) == {each.get_attribute("class") for each in plot.locator("svg > path[pointer-events]").all()}
    return counts


@pytest.mark.parametrize("has_failed", [False, True])
def test_each_plot_of_a_check_agrees_with_the_verdict_of_its_run(
    browser: Browser, tmp_path: Path, has_failed: bool
) -> None:
    write_check(path := tmp_path / "report.html", has_failed=has_failed)
    with open_page(browser, path.as_uri(), WIDTHS[0], awaited="h1") as page:
        runs = page.locator("details.run").all()
        assert len(runs) >= (4 if has_failed else 2)
        for run in runs:
            label, counts = run.locator("> summary").text_content(), count_marks(run)
            restarts = run.locator("svg > path.bad").count()
            assert label.startswith("failed") == bool(counts.get("anomaly") or restarts), label
            assert bool(restarts) == ("were restarted" in label) == bool(run.locator(".event.bad").count())
            if found := re.search(r"(?:(\d+) of )?(\d+) requests(?! at once)", label):
                failed = counts.get("anomaly", 0) + counts.get("rejected", 0)
                retried = sum(map(int, re.findall(r"(\d+) more succeeded only on a retry", label)))
                assert (failed, sum(counts.values())) == (int(found[1] or 0) + retried, int(found[2])), label


@pytest.mark.parametrize("loses_writes", [False, True])
def test_the_plot_of_a_chaos_test_agrees_with_its_verdict(
    browser: Browser, tmp_path: Path, loses_writes: bool
) -> None:
    report = run_chaos_test(path := tmp_path / "report.html", loses_writes=loses_writes)
    with open_page(browser, path.as_uri(), WIDTHS[0], awaited="h1") as page:
        lost = int(report.findings[0].split()[0]) if loses_writes else None
        assert count_marks(page.locator("#plot")).get("anomaly") == lost
