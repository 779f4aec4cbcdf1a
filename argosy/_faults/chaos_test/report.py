"""Turns a chaos test's result into its report, and writes that with its evidence beside it."""

from collections.abc import Iterator
from typing import Final

from argosy._base.terminal import format_table
from argosy._base.verdict import Verdict
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.chaos_test import evidence, summary
from argosy._faults.chaos_test.kinds import KINDS
from argosy._faults.chaos_test.result import Anomaly, ChaosTestResult
from argosy._faults.chaos_test.transactions import drawing, findings
from argosy._faults.chaos_test.transactions.elle import render_elle_history
from argosy._faults.report.files import File, render_html
from argosy._faults.report.model import Case, Companion, Outcome, Problem, Report, Showing, Table
from argosy._faults.report.plot import Band, Event, Mark, Plot

MAX_ROWS: Final = 20
_GOALS: Final = {
    "durability": "every acknowledged write must be read back, once and under its own key",
    "availability": "the target must recover from each fault, and stay within any limits for planned changes",
    "isolation": "reads and transactions must show no anomaly that the chosen level forbids",
}
_JUDGES: Final = {
    **dict.fromkeys(("lost", "resurrected", "doubled", "appeared", "unwritten", "misplaced", "behind"), "durability"),
    **dict.fromkeys(("unrecovered", "stuck", "downtime", "failed"), "availability"),
}
"""The judge of each kind of anomaly. All others are those of isolation."""
_LEGEND: Final = {
    "acknowledged": "acknowledged",
    "rejected": "rejected",
    "unknown": "with an unknown outcome",
    "anomaly": "lost or otherwise wrong",
}


def plan_files(result: ChaosTestResult) -> list[File]:
    """Name a result's report and evidence in the result, and return these files, which are not written yet."""
    stem = result.report.removesuffix(".html")
    if result.operations:
        result.history_file, result.log_file = f"{stem}.history.jsonl", f"{stem}.pods.log"
    if result.transactions:
        result.elle_file = f"{stem}.elle.json"
    return [
        File(result.history_file, lambda: evidence.render_history(result)),
        # Redaction cannot find every secret that an application logs.
        File(result.log_file, lambda: evidence.render_log(result), 0o600),
        File(result.elle_file, lambda: render_elle_history(result.transactions, result.final_lists)),
        File(result.report, lambda: _render_page(result)),
    ]


def _render_page(result: ChaosTestResult) -> bytes:
    report = build_report(result)
    report.plot = _draw(result) if result.operations else None
    # The terminal lists every fault beside the verdict, whereas the page has them below its first screen.
    if blamed := [f"fault {each.number}, {each.text} ({each.lost:,})" for each in result.faults if each.lost]:
        report.figures = {"Likely cause of the lost writes": "; ".join(blamed), **report.figures}
    return render_html(report, "chaos_test/transactions.html", result=result, drawing=drawing, findings=findings)


def build_report(result: ChaosTestResult) -> Report:
    """Return a result's report, without its plot."""
    verdict = Verdict(result.verdict)
    conclusion = summary.describe_verdict(result) if verdict is Verdict.PASSED else None
    report = Report("chaos test", result.target, verdict, conclusion, result.elapsed_s, result.replay)
    report.problems = [_build_problem(result, each) for each in (*result.anomalies, *result.accepted)]
    report.cases = list(_list_cases(result, report))
    report.started_s = result.started_s
    if verdict is Verdict.PASSED and result.accepted:
        report.condition = f"only with {pluralize(len(result.accepted), 'accepted finding')}"
    report.doubts, report.warnings = result.doubts, result.warnings
    report.notes = [note for note in result.notes if note not in result.warnings]
    report.figures = summary.list_figures(result)
    details, rows = [], []
    for fault in result.faults:
        outcome = summary.describe_outcome(fault)
        rows.append((str(fault.number), f"{fault.begun_s:.1f} s", fault.text, outcome))
        details.append(f"Fault {fault.number} at {fault.begun_s:.0f} s: {fault.text}; {outcome}")
    details += [f"{name}: {text}" for name, text in report.figures.items()]
    caption = "A lost write is counted under its likely cause, among the faults since a read last returned it."
    faults = Table(
        "fault", "Faults", [("Fault", "At", "What happened", "Outcome"), *rows], caption if result.lost else ""
    )
    errors = [(f"{count:,}", error) for error, count in summary.measure_traffic(result).errors.items()]
    caption = "Each number names a fault in the table above. It is no count."
    coverage = Table(
        "coverage", "The numbers of the faults that hit each pod", summary.tabulate_coverage(result), caption
    )
    tables = [faults, coverage, Table("error", "Errors that clients saw", [("Count", "Error"), *errors[:MAX_ROWS]])]
    report.tables = [each for each in tables if len(each.rows) > 1]
    if coverage.rows and not result.is_without_faults:
        details.append("Coverage, with the numbers of the faults that hit each pod:")
        details += [f"  {line}" for line in format_table(coverage.rows)]
    report.details = details
    report.companions = _list_companions(result)
    report.closing = list(_list_closing(result))
    report.data = summary.build_json(result)
    return report


def _list_companions(result: ChaosTestResult) -> list[Companion]:
    companions = [
        Companion(result.history_file, "has every operation with its outcome"),
        Companion(result.log_file, "has the logs of the pods"),
        Companion(result.elle_file, "has the transactions in the format that Elle reads"),
    ]
    return [each for each in companions if each.path]


def _list_closing(result: ChaosTestResult) -> Iterator[str]:
    if result.report:
        yield f"Report: {result.report}"
    if result.anomalies and result.log_file:
        yield f"Evidence: {', '.join(filter(None, (result.history_file, result.log_file, result.elle_file)))}"
    if result.anomalies:
        yield f"Replay: {result.replay}"
        if not all(KINDS[fault.kind].later for fault in result.faults):
            yield "Steps and upgrades are not undone, so put the earlier version back before you replay."


def _list_cases(result: ChaosTestResult, report: Report) -> Iterator[Case]:
    has_reads = any(each.kind == "read" and not each.is_check for each in result.operations)
    for name, goal in _GOALS.items():
        outcome: Outcome = "inconclusive" if report.verdict is Verdict.INCONCLUSIVE else "passed"
        text = summary.describe_verdict(result) if outcome == "inconclusive" else "nothing contradicted that"
        if own := [each for each in report.problems if each.showings[0].case == name]:
            outcome, text = "accepted" if own[0].is_accepted else "failed", own[0].showings[0].text
        elif name == "isolation" and not result.isolation and not has_reads:
            continue
        elif result.doubts and report.verdict is Verdict.FAILED:
            outcome, text = "inconclusive", result.doubts[0]
        yield Case("chaos-test", name, name, goal, outcome, text)


def _build_problem(result: ChaosTestResult, anomaly: Anomaly) -> Problem:
    showing = Showing(_JUDGES.get(anomaly.kind, "isolation"), anomaly.text)
    problem = Problem(anomaly.id, [showing], anomaly in result.accepted, anomaly.explanation.splitlines())
    rows = [
        (
            f"{each.begun_s:.3f} s",
            f"read of {len(each.seen)} values" if each.kind == "read" else f"{each.kind} {each.value}",
            each.key,
            each.pod + (" (not ready)" if each.was_unready else ""),
            f"{each.outcome} after {(each.ended_s - each.begun_s) * 1000:.1f} ms {each.error}",
        )
        for each in anomaly.operations[:MAX_ROWS]
    ]
    if rows and not anomaly.explanation:  # That of a transaction lists its steps.
        more = f"All {len(anomaly.operations):,} are in {result.history_file}." if result.history_file else ""
        problem.table = Table(anomaly.kind, "", [("Sent at", "Operation", "Key", "Pod", "Outcome"), *rows], more)
    return problem


def _draw(result: ChaosTestResult) -> Plot:
    wrong = {
        (each.begun, each.value) for anomaly in (*result.anomalies, *result.accepted) for each in anomaly.operations
    }
    marks = []
    for each in result.operations:
        style = "anomaly" if (each.begun, each.value) in wrong else each.outcome
        marks.append(Mark(each.begun_s, each.ended_s - each.begun_s, style, each.pod))
    bands = [
        Band(fault.begun_s, fault.healed_s, f"{fault.number} {fault.kind}", fault.text, f"fault-{row}")
        for row, fault in enumerate(result.faults, 1)
        if not fault.problem
    ]
    events = [Event(each.at_s, each.subject, each.text, "ok" if each.is_good else "busy") for each in result.events]
    plot = Plot("Operations", _LEGEND, result.elapsed_s, marks, bands, events)
    if lost := result.lost:
        plot.pointer = Band(lost[0].begun_s, lost[0].ended_s, "first lost write", "", "lost-1")
    return plot
