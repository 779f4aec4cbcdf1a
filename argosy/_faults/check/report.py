"""Turns a check's result into its report, prints its verdict, and writes its files."""

import os
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

import msgspec

from argosy._base.terminal import format_table
from argosy._base.verdict import Verdict
from argosy._diagnosis.recording.text_redaction import redact_text
from argosy._faults.check import patches
from argosy._faults.check.file import accepted as acceptance
from argosy._faults.check.options.option import UsedFile
from argosy._faults.check.plots import draw_run
from argosy._faults.check.problems import list_passed_fixes, list_problems
from argosy._faults.check.records import Record
from argosy._faults.check.refusals import describe_refusals
from argosy._faults.check.result import CheckResult
from argosy._faults.check.risks import listing
from argosy._faults.engine.disturbance import Subject
from argosy._faults.engine.evidence import Cause
from argosy._faults.report.console import Console
from argosy._faults.report.files import File, list_ci_files, render_html
from argosy._faults.report.model import LABELS, Accepting, Case, Report, Risk, Run, Table
from argosy._faults.report.replay import redact_command
from argosy._faults.report.text import format_text

MAX_LINES: Final = 40
"""What fits on the first screen of a terminal. A failed check leaves out details to stay within that."""
MAX_BRIEF_GAPS: Final = 3
_NEEDS: Final = {"dependency-refuses": "refuses", "dependency-hangs": "hangs", "dependency-slow": "is slow"}


def publish(
    result: CheckResult,
    records: Sequence[Record],
    accepted: Collection[str],
    risks: Sequence[Cause] = (),
    file: UsedFile | None = None,
    *,
    console: Console | None = None,
    junit: str = "",
    summary: str = "",
    more: Sequence[File] = (),
) -> Report:
    """Fill in the summary and print it, and then write the patch, the reports and `more` files.

    If a file cannot be written, the report's exit code and the result's doubts say so.
    """
    console = console or Console()
    result.replay = redact_command(result.replay)  # It was built before the Secrets were known.
    edits = patches.merge_edits(list_passed_fixes(records))
    result.patch = redact_text(patches.format_patch(edits))
    outdated = _list_outdated(result, risks, file) if file else []
    risks = listing.drop_reported(risks, records)
    result.risks = [listing.build_public(each, accepted) for each in risks]
    shown = listing.list_shown(risks, accepted, is_strict=result.is_strict)

    if edits:
        result.patch_file = f"{result.report.removesuffix('.html')}.patch.yaml"
    report = _build_report(result, records, accepted, shown)
    report.warnings = [*report.warnings, *outdated]
    report = _add_acceptances(report, file) if file else report
    brief = report
    if result.findings and result.report and _is_too_long(report):
        gaps = list(report.not_covered)
        if len(gaps) > MAX_BRIEF_GAPS:
            gaps[MAX_BRIEF_GAPS - 1 :] = ["; ".join(gaps[MAX_BRIEF_GAPS - 1 :])]
        brief = replace(report, details=(), notes=(), not_covered=gaps, patch=patches.format_briefly(edits))
        brief.problems = list_problems(records, accepted, is_brief=True)
        brief = _add_acceptances(brief, file) if file else brief
        brief.closing = [
            *report.closing[:-1],
            f"{report.closing[-1]}, with all scenarios, trials and replay commands",
        ]
    # The details of a check without findings come first, so they may scroll away.
    if result.report and _is_too_long(replace(brief, details=())):
        brief = replace(brief, risks=listing.list_shown(risks, accepted, is_strict=result.is_strict, is_brief=True))
    result.summary = format_text(brief)
    files = [
        *list_ci_files(report, junit, summary),
        File(result.patch_file, f"{result.patch}\n".encode),
        File(result.report, lambda: render_html(report)),
    ]
    console.conclude(report, result.summary, [*files, *more])
    if report.unwritten:
        result.doubts = [*result.doubts, *report.unwritten]
        result.summary = "\n".join([result.summary, *(f"Warning: {each}." for each in report.unwritten)])
        if brief is not report and not os.path.exists(result.report):  # The summary has left details to the page.
            console.say(format_text(replace(report, closing=())))
    return report


def _list_outdated(result: CheckResult, risks: Sequence[Cause], file: UsedFile) -> list[str]:
    findings = [each for scenario in result.scenarios for each in scenario.findings]
    public = [listing.build_public(each, ()) for each in risks]
    ids = [*(each.id for each in findings), *(each.id for each in public)]
    names = [*(name for each in findings for name in each.names), *(each.name for each in public)]
    has_doubts = result.doubts or any(each.outcome == "inconclusive" for each in result.scenarios)
    # With --keep, the experiments that harm the application are left out.
    is_narrowed = any(each.flag in ("--only", "--keep", "targets") for each in file.given)
    is_complete = not has_doubts and not is_narrowed
    return list(acceptance.list_outdated(file.accepted, ids, names, is_complete=is_complete))


def _add_acceptances(report: Report, file: UsedFile) -> Report:
    """Add the reasons for what is accepted, and the entries that would accept what has failed."""
    for problem in (each for each in report.problems if each.is_accepted):
        problem.reason = acceptance.find_reasons(file.accepted, problem.id, problem.names)
    report.risks = [
        replace(each, reason=acceptance.find_reasons(file.accepted, each.id, [f"risk {each.name}"]))
        for each in report.risks
    ]
    names = [name for each in report.problems if not each.is_accepted for name in each.names]
    names += [f"risk {each.name}" for each in report.risks if each.is_failure]
    # An entry that has expired needs a new date, and not a second entry.
    if names := [each for each in names if each.lower() not in {one.finding for one in file.accepted}]:
        where = f"under `accepted` in {file.path}" if file.accepted else f"to {file.path}"
        text = f"To accept what has failed, add this {where}, with your reasons:"
        report.accepting = Accepting(text, acceptance.format_entries(names, has_key=bool(file.accepted)))
    return report


def _is_too_long(report: Report) -> bool:
    return len(format_text(report).splitlines()) > MAX_LINES


def _build_report(
    result: CheckResult, records: Sequence[Record], accepted: Collection[str], risks: Sequence[Risk]
) -> Report:
    counts = Counter(each.outcome for each in result.scenarios)
    totals = ", ".join(f"{counts[outcome]} {outcome}" for outcome in LABELS if counts[outcome])
    minutes, seconds = divmod(round(result.elapsed_s), 60)
    conclusion = f"{result.target}, after {minutes} min {seconds} s" + (f". Scenarios: {totals}" if totals else "")
    if count := sum(not each.is_accepted for each in risks):
        conclusion += (
            f". Risks: {count}, which {'--strict counts' if result.is_strict else 'only --strict would count'}"
        )
    report = Report("check", result.target, Verdict(result.verdict), conclusion, result.elapsed_s, result.replay)
    report.problems = list_problems(records, accepted)
    report.risks = risks
    report.cases = list(map(_build_case, records))
    report.doubts = result.doubts
    report.not_covered = _list_gaps(result)
    report.warnings = [*result.unrestored, *([describe_refusals(result.refused)] if result.refused else [])]
    report.notes = [*result.notes, *(f"stand-in: {each}" for each in result.stand_ins)]
    report.patch = result.patch or None
    rows = [
        (request, dependency, *(seen.get(kind, "-") for kind in _NEEDS))
        for request, dependencies in result.needs.items()
        for dependency, seen in dependencies.items()
    ]
    report.details = [f"PASS  {each.title}: {each.text}" for each in result.scenarios if each.outcome == "passed"]
    if rows:
        caption = "Only you know whether a request may fail without a dependency, so only --optional judges that."
        table = Table("needs", "Requests and dependencies", [("Request", "When", *_NEEDS.values()), *rows], caption)
        report.tables = [table]
        report.details = [*report.details, *format_table(table.rows)]
    files = {"Patch": result.patch_file, "Logs": result.evidence, "Report": result.report}
    report.closing = [f"{name}: {path}" for name, path in files.items() if path]
    report.figures = {"Requests": ", ".join(result.requests) or "none"} | {
        f"{workload} depends on": ", ".join(names) or "nothing" for workload, names in result.dependencies.items()
    }
    report.data = {key: value for key, value in msgspec.to_builtins(result).items() if key != "summary"}
    return report


def _build_case(record: Record) -> Case:
    public = record.public
    labelled = [(f"Run {number}", each) for number, each in enumerate(record.runs, 1)]
    labelled += [("Trial of a fix", each) for each in record.trials]
    runs = [Run(f"{label}: {each.text}", each.outcome, plot) for label, each in labelled if (plot := draw_run(each))]
    # The node or zone that the check chooses differs between runs.
    name = public.kind if record.planned.scenario.subject is Subject.PLACE else public.title
    return Case(f"check.{public.kind}", name, public.title, public.goal, public.outcome, public.text, runs)


def _list_gaps(result: CheckResult) -> list[str]:
    """Return what the check did not cover. Scenarios that were left out for the same reason share a line."""
    kinds: dict[tuple[str, str], list[str]] = {}
    for each in result.scenarios:
        if each.outcome == "not covered":
            kinds.setdefault((each.subject, each.text), []).append(each.kind)
    lines = [f"{', '.join(names)} {subject}".strip() + f": {text}" for (subject, text), names in kinds.items()]
    return [*lines, *result.not_covered]
