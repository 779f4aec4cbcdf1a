"""Turns a check's result into its report, prints its verdict, and writes its files."""

import os
from collections import Counter
from dataclasses import replace
from typing import Final, NamedTuple

import msgspec

from argosy._base.terminal import format_table
from argosy._base.verdict import Verdict
from argosy._diagnosis.recording.text_redaction import redact_text
from argosy._faults.check.judging import patches
from argosy._faults.check.judging.acceptance import Policy, format_entries
from argosy._faults.check.judging.conclusion import Conclusion, list_passed_fixes
from argosy._faults.check.judging.records import Record
from argosy._faults.check.judging.refusals import describe_refusals
from argosy._faults.check.logbook import Reason
from argosy._faults.check.planning import SCENARIOS
from argosy._faults.check.reporting import saved_run
from argosy._faults.check.reporting.lost_keys import list_lost_keys
from argosy._faults.check.reporting.plots import draw_run
from argosy._faults.check.reporting.problems import list_problems, list_risks
from argosy._faults.check.reporting.saved_run import SavedRun
from argosy._faults.check.reporting.tolerances import describe_condition, describe_excused, describe_news
from argosy._faults.check.result import CheckResult, ScenarioResult
from argosy._faults.engine.disturbance import Subject
from argosy._faults.report.console import Console
from argosy._faults.report.files import File, list_ci_files, render_html
from argosy._faults.report.model import LABELS, Accepting, Case, Companion, Report, Run, Table
from argosy._faults.report.replay import redact_command
from argosy._faults.report.text import format_text

MAX_LINES: Final = 40
"""What fits on the first screen of a terminal. A failed check leaves out details to stay within that."""
MAX_BRIEF_GAPS: Final = 3
_NEEDS: Final = {each.kind: each.scenario.teaches for each in SCENARIOS.values() if each.scenario.teaches}


class Destinations(NamedTuple):
    """Where the reports go. The patch and the saved run lie beside the page."""

    page: str
    junit: str = ""
    summary: str = ""


def publish(
    conclusion: Conclusion, to: Destinations, console: Console | None = None, *, saved: str = ""
) -> tuple[CheckResult, Report]:
    """Print the verdict, write the files, and return the result with their paths and its summary.

    `saved` is the file that the logbook came from, if it did. If a file cannot be written, the report's exit code and
    the result's doubts say so.
    """
    console, stem = console or Console(), to.page.removesuffix(".html")
    patch = redact_text(conclusion.result.patch)
    replay = redact_command(conclusion.result.replay)  # It was built before the Secrets were known.
    paths = {
        "report": to.page,
        "patch_file": f"{stem}.patch.yaml" if patch else "",
        "saved": saved or stem + saved_run.SUFFIX,
    }
    result = msgspec.structs.replace(conclusion.result, patch=patch, replay=replay, **paths)
    report = _build_report(conclusion, result)
    brief = _shorten(conclusion, report)
    result.summary = format_text(brief)
    files = [
        *list_ci_files(report, to.junit, to.summary),
        File(result.patch_file, f"{patch}\n".encode),
        File(result.report, lambda: render_html(report)),
    ]
    if not saved:
        files.append(File(result.saved, lambda: saved_run.encode(SavedRun(conclusion.policy, conclusion.logbook))))
    console.conclude(report, result.summary, files)
    if report.unwritten:
        result.doubts = [*result.doubts, *report.unwritten]
        result.summary = "\n".join([result.summary, *(f"Warning: {each}." for each in report.unwritten)])
        if brief is not report and not os.path.exists(result.report):  # The summary has left details to the page.
            console.say(format_text(replace(report, closing=())))
    return result, report


def _shorten(conclusion: Conclusion, report: Report) -> Report:
    """Return the report without the details that do not fit on a terminal's first screen."""
    brief = report
    if conclusion.result.findings and _is_too_long(report):
        gaps = list(report.not_covered)
        if len(gaps) > MAX_BRIEF_GAPS:
            gaps[MAX_BRIEF_GAPS - 1 :] = ["; ".join(gaps[MAX_BRIEF_GAPS - 1 :])]
        patch = patches.format_briefly(patches.merge_edits(list_passed_fixes(conclusion.records)))
        brief = replace(report, details=(), notes=(), not_covered=gaps, patch=patch)
        brief.problems = list_problems(conclusion, is_brief=True)
        brief.closing = [
            *report.closing[:-1],
            f"{report.closing[-1]}, with all scenarios, trials and replay commands",
        ]
    # The details of a check without findings come first, so they may scroll away.
    if _is_too_long(replace(brief, details=())):
        brief = replace(brief, risks=list_risks(conclusion, is_brief=True))
    return brief


def _offer_entries(report: Report, policy: Policy) -> Accepting | None:
    """Return the entries of the check file that would accept what has failed."""
    names = [name for each in report.problems if not each.is_accepted for name in each.names]
    names += [each.id for each in report.risks if each.is_failure]
    # An entry that has expired needs a new date, and not a second entry.
    entries = {each.finding for each in policy.accepted if each.place}
    if not policy.file or not (names := [each for each in names if each.lower() not in entries]):
        return None
    has_key = any(each.place and not each.is_inherited for each in policy.accepted)
    where = f"under `accepted` in {policy.file}" if has_key else f"to {policy.file}"
    text = f"To accept what has failed, add this {where}, with your reasons:"
    return Accepting(text, format_entries(names, has_key=has_key))


def _is_too_long(report: Report) -> bool:
    return len(format_text(report).splitlines()) > MAX_LINES


def _build_report(conclusion: Conclusion, result: CheckResult) -> Report:
    risks = list_risks(conclusion)
    counts = Counter(each.outcome for each in result.scenarios)
    totals = ", ".join(f"{counts[outcome]} {outcome}" for outcome in LABELS if counts[outcome])
    minutes, seconds = divmod(round(result.elapsed_s), 60)
    skipped = sum(each.attempt.has_met(Reason.SKIPPED) for each in conclusion.records)
    condition = describe_condition(result, conclusion.logbook.patches, skipped)
    news = "" if conclusion.logbook.released is None else describe_news(result)
    last = ", ".join(filter(None, [result.target, news, condition, f"after {minutes} min {seconds} s"]))
    if totals:
        last += f". Scenarios: {totals}"
    if count := sum(not each.is_accepted for each in risks):
        last += f". Risks: {count}, which {'--strict counts' if result.is_strict else 'only --strict would count'}"
    report = Report("check", result.target, Verdict(result.verdict), last, result.elapsed_s, result.replay)
    report.condition, report.started_s = condition, result.started_s
    report.companions = _list_companions(result)
    report.problems = list_problems(conclusion)
    report.risks = risks
    report.accepting = _offer_entries(report, conclusion.policy)
    report.cases = list(map(_build_case, conclusion.records, result.scenarios, strict=True))
    report.doubts = result.doubts
    report.not_covered = _list_gaps(result)
    report.warnings = [
        *result.unrestored,
        *([describe_refusals(result.refused)] if result.refused else []),
        *conclusion.outdated,
    ]
    report.notes = [*_describe_versions(result), *result.notes, *(f"stand-in: {each}" for each in result.stand_ins)]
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
    files = {"Patch": result.patch_file, "Logs": result.evidence, "Saved run": result.saved, "Report": result.report}
    report.closing = [f"{name}: {path}" for name, path in files.items() if path]
    report.figures = {"Requests": ", ".join(result.requests) or "none"} | {
        f"{workload} depends on": ", ".join(names) or "nothing" for workload, names in result.dependencies.items()
    }
    report.data = {key: value for key, value in msgspec.to_builtins(result).items() if key != "summary"}
    failures = ((record, each.failure) for record in conclusion.records for each in record.attempt.findings)
    report.data["lost_keys"] = [key._asdict() for pair in failures for key in list_lost_keys(*pair)]
    return report


def _describe_versions(result: CheckResult) -> list[str]:
    """Say which version each scenario began with, if there were several."""
    if len(result.versions) < 2:
        return []
    lines = []
    for name, images in result.versions.items():
        own = (each for each in result.scenarios if each.version == name and each.outcome != "not covered")
        kinds = ", ".join(dict.fromkeys(each.kind for each in own))
        lines.append(f"the version {name} ran {', '.join(images)}" + (f"; {kinds} began with it" if kinds else ""))
    return lines


def _list_companions(result: CheckResult) -> list[Companion]:
    companions = [
        Companion(
            result.patch_file,
            "has the fixes that passed their trials. Put them into your manifests, or pass the file with --patch to "
            "a check that has -f",
        ),
        Companion(result.evidence, "has the logs and the recording of the application that did not work"),
        Companion(result.saved, "has all that the check observed. Pass it to argosy judge to judge it again"),
    ]
    return [each for each in companions if each.path]


def _build_case(record: Record, public: ScenarioResult) -> Case:
    labelled = [(f"Run {number}", each) for number, each in enumerate(record.runs, 1)]
    trials = {id(each.attempt.run): each.attempt for each in record.trials if each.attempt}  # Findings may share one.
    labelled += [("Trial of a fix", each) for each in trials.values()]
    runs = [Run(f"{label}: {each.text}", each.outcome, draw_run(each)) for label, each in labelled]
    if len(runs) == 1 and runs[0].plot is None:  # It would only repeat the scenario's own text.
        runs = []
    # The node or zone that the check chooses differs between runs.
    name = public.kind if record.planned.scenario.subject is Subject.PLACE else public.title
    excused = list(map(describe_excused, public.excused))
    return Case(f"check.{public.kind}", name, public.title, public.goal, public.outcome, public.text, runs, excused)


def _list_gaps(result: CheckResult) -> list[str]:
    """Return what the check did not cover. Scenarios that were left out for the same reason share a line."""
    kinds: dict[tuple[str, str], list[str]] = {}
    for each in result.scenarios:
        if each.outcome == "not covered":
            kinds.setdefault((each.subject, each.text), []).append(each.kind)
    lines = [f"{', '.join(names)} {subject}".strip() + f": {text}" for (subject, text), names in kinds.items()]
    return [*lines, *result.not_covered]
