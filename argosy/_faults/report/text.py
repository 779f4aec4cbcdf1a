"""Writes a report for a terminal, where the last lines are read first, and as JSON."""

import json
import shlex
import textwrap
from collections.abc import Iterator
from typing import Final

from argosy._base.terminal import sanitize_text
from argosy._base.verdict import Verdict
from argosy._diagnosis.recording.text_redaction import redact_text
from argosy._faults.report.model import Problem, Report, Risk
from argosy.deploy.lifecycle.known_secrets import redact_value

INDENT: Final = " " * 6
OUTPUT_TITLE: Final = "The command's output ended with:"


def format_text(report: Report) -> str:
    """Return the summary that ends a command."""
    doubt_label = "No verdict" if report.conclusion else "INCONCLUSIVE"
    if report.verdict is Verdict.FAILED:
        doubt_label = "Note"
    blocks = [
        report.details,
        [f"Note: {each}." for each in report.notes],
        *(
            list(format_problem(each, names_cases=bool(report.conclusion), shows_id=not report.accepting))
            for each in report.problems
        ),
        ["These fixes passed their trials:", textwrap.indent(report.patch, INDENT)] if report.patch else [],
        [line for each in report.risks for line in format_risk(each)],
        report.accepting or [],
        [
            *(f"Not covered: {each}." for each in report.not_covered),
            *(f"Warning: {each}." for each in report.warnings),
            *([f"{report.verdict.upper()}: {report.conclusion}."] if report.conclusion else []),
            *(f"{doubt_label}: {each.removesuffix('.')}." for each in report.list_doubts()),
            *report.closing,
        ],
    ]
    return sanitize_text(redact_text("\n\n".join("\n".join(lines) for lines in blocks if lines)))


def format_problem(problem: Problem, *, names_cases: bool = True, shows_id: bool = True) -> Iterator[str]:
    """Yield the lines about one problem. Its cause is worded as in the first case that showed it."""
    first, *others = problem.showings
    if problem.is_accepted:
        label = "KNOWN" if problem.is_known else "ACCEPTED"
        yield f"{label}  {', '.join(each.case for each in problem.showings)}: {first.text}"
        if problem.reason:
            yield f"{INDENT}{', '.join(problem.names)}: {problem.reason}"
        return
    yield f"FAIL  {first.case}: {first.text}" if names_cases else f"FAILED: {first.text}."
    lines = [f"Cause: {first.cause}"] if first.cause else []
    lines += problem.explanation
    if cases := [name for name in dict.fromkeys(each.case for each in others) if name != first.case]:
        lines.append(f"Also in: {', '.join(cases)}")
    if problem.output:
        lines += [OUTPUT_TITLE, textwrap.indent(problem.output, "    ")]
    lines += describe_remedies(problem)
    if problem.patch:
        lines.append(textwrap.indent(problem.patch, "    "))
    if problem.replay:
        lines.append(f"Replay: {problem.replay}")
    if shows_id:
        lines.append(f"Accept: --accept {shlex.quote(problem.id)}")
    yield textwrap.indent("\n".join(lines), INDENT)


def format_risk(risk: Risk) -> list[str]:
    """Return the lines about one risk."""
    if risk.is_accepted:
        return [f"ACCEPTED  risk {risk.name}" + (f": {risk.reason}" if risk.reason else "")]
    lines = [risk.remedy] if risk.remedy else []
    lines += (risk.brief_patch or "").splitlines()
    return [f"RISK  {risk.name}: {risk.text} (--accept {shlex.quote(risk.id)})", *(INDENT + each for each in lines)]


def describe_remedies(problem: Problem) -> list[str]:
    """Return the lines that say what to do. A fix that did not help comes last, and is not called one."""
    advice = [f"Advice (not tried): {problem.advice}"] if problem.advice else []
    if not problem.fix:
        return advice
    trials = [f"{each}." for each in problem.trials]
    if problem.is_fixed is False:
        return [*advice, f"Tried without success: {problem.fix}", *trials]
    return [f"Fix: {problem.fix}", *trials, *advice]


def format_json(report: Report) -> str:
    """Return what `-o json` prints."""
    problems = [
        {
            "id": each.id,
            "text": each.showings[0].text,
            "cause": each.showings[0].cause,
            "shown_by": [one.case for one in each.showings],
            **{name: getattr(each, name) for name in ("advice", "fix", "is_fixed", "is_accepted")},
        }
        for each in report.problems
    ]
    return json.dumps(redact_value({"verdict": report.verdict.value, **report.data, "problems": problems}), indent=1)
