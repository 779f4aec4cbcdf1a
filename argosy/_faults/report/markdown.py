"""Writes a report as Markdown, for the summary of a CI job or a comment on a pull request. This is pure.

Its texts quote pods' logs and users' objects, so none of them may become a link, an image, HTML or a mention.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from argosy._base.terminal import sanitize_text
from argosy._diagnosis.recording.text_redaction import redact_text
from argosy._faults.report.model import EXCUSE_HEADER, LABELS, Problem, Report, Risk
from argosy._faults.report.text import OUTPUT_TITLE, describe_remedies

MAX_CHARS: Final = 200_000
"""GitHub drops a step's summary of more than 1 MiB."""
MAX_PROBLEM_ROWS: Final = 10
_PUNCTUATION: Final = re.compile(r"[\\`*_\[\]<>|~&$#!]|^[-+]|(?<=^\d)\.")
_ACTIVE_WORD: Final = re.compile(r"(`[^`]+`(?!`)|[^\s`]*(?:://|www\.|@)[^\s`]*)")
"""Matches code, and the words that GitHub and GitLab turn into links or mentions even if they are escaped."""


def format_markdown(report: Report) -> str:
    """Return the summary, with what needs to be done first."""
    failed = [each for each in report.problems if not each.is_accepted]
    risks = [each for each in report.risks if not each.is_accepted]
    blocks = [
        f"## argosy {report.command}: {_escape(report.qualified_verdict)}",
        _escape(f"{report.conclusion or report.target}."),
    ]
    blocks += _list("Note" if failed else "No verdict", report.list_doubts())
    blocks += [block for each in failed for block in _describe_problem(each)]
    if report.patch:
        blocks += ["### The fixes that passed their trials", _fence(report.patch, "yaml")]
    blocks += ["### Risks"] if risks else []
    blocks += [block for each in risks for block in _describe_risk(each)]
    if report.accepting:
        blocks += ["### Accepting findings", _escape(report.accepting.text), _fence(report.accepting.entries, "yaml")]
    blocks += _list("Warnings", report.warnings)
    accepted = [
        *(
            (", ".join(each.names) or each.id, each.reason)
            for each in report.problems
            if each.is_accepted and not each.is_known
        ),
        *((f"risk {each.name}", each.reason) for each in report.risks if each.is_accepted),
    ]
    blocks += _list("Accepted", dict.fromkeys(": ".join(filter(None, each)) for each in accepted))
    known = (each for each in report.problems if each.is_known)
    blocks += _list("Known, because the released version has them too", [", ".join(each.names) for each in known])
    if report.cases:
        rows = [(LABELS[each.outcome], each.title, each.text) for each in report.cases]
        blocks += ["### Scenarios", _tabulate([("Result", "Scenario", "What happened"), *rows])]
    if excused := [(each.title, *row) for each in report.cases for row in each.excused]:
        blocks.append(_fold("What did not count", _tabulate([("Scenario", *EXCUSE_HEADER), *excused])))
    blocks += [block for each in report.tables for block in (f"### {_escape(each.title)}", _tabulate(each.rows))]
    blocks += [*_list("Not covered", report.not_covered), *_list("Notes", report.notes)]
    blocks += [
        "### Replay",
        _fence(report.replay, "sh"),
        *filter(None, [report.replay_advice]),
        *map(_escape, report.closing),
    ]
    return _join(blocks)


def format_error(command: str, error: str) -> str:
    """Return the summary of a command that could not start."""
    return _join([f"## argosy {command}: could not run", _fence(error)])


def _describe_problem(problem: Problem) -> Iterator[str]:
    first = problem.showings[0]
    yield f"### {_escape(f'Failed: {first.case}')}"
    lines = [first.text, *([f"Cause: {first.cause}"] if first.cause else [])]
    if others := [name for name in dict.fromkeys(each.case for each in problem.showings) if name != first.case]:
        lines.append(f"Also in: {', '.join(others)}")
    yield "\n".join(f"- {_escape(each)}" for each in [*lines, *describe_remedies(problem), f"Finding: {problem.id}"])
    if problem.explanation:
        yield _fence("\n".join(problem.explanation))
    if problem.output:
        yield f"{OUTPUT_TITLE}\n\n{_fence(problem.output)}"
    if problem.table:
        yield _tabulate(problem.table.rows[: MAX_PROBLEM_ROWS + 1])
        if len(problem.table.rows) > MAX_PROBLEM_ROWS + 1:
            yield "The HTML report lists more of them."
    if problem.patch:
        yield _fence(problem.patch, "yaml")
    if problem.replay:
        yield _fence(problem.replay, "sh")


def _describe_risk(risk: Risk) -> Iterator[str]:
    yield f"**{_escape(risk.name)}**: {_escape(f'{risk.text}. {risk.remedy}')}"
    if risk.patch:
        yield _fold("Patch", _fence(risk.patch, "yaml"))


def _fold(title: str, block: str) -> str:
    return f"<details><summary>{title}</summary>\n\n{block}\n\n</details>"


def _list(title: str, texts: Iterable[str]) -> list[str]:
    lines = "\n".join(f"- {_escape(each)}" if "\n" not in each else f"\n{_fence(each)}\n" for each in texts)
    return [f"### {title}", lines] if lines else []


def _tabulate(rows: Iterable[Iterable[str]]) -> str:
    # In a table, a bar ends the cell even within code.
    header, *body = ([re.sub(r"(?<!\\)\|", r"\\|", _escape(cell)) for cell in row] for row in rows)
    return "\n".join(f"| {' | '.join(row)} |" for row in (header, ["---"] * len(header), *body))


def _escape(text: str) -> str:
    # A secret is redacted before it is escaped, because it would not be recognized afterwards.
    pieces = _ACTIVE_WORD.split(" ".join(sanitize_text(redact_text(text)).split()))
    for at, piece in enumerate(pieces):
        is_after_code = at % 2 and at > 1 and not pieces[at - 1]  # Adjacent backticks would open another span.
        pieces[at] = f"{' ' * is_after_code}`{piece.strip('`')}`" if at % 2 else _PUNCTUATION.sub(r"\\\g<0>", piece)
    return "".join(pieces)


def _fence(text: str, language: str = "") -> str:
    text = sanitize_text(redact_text(text))
    fence = "`" * max([3, *(len(each) + 1 for each in re.findall("`+", text))])
    return f"{fence}{language}\n{text}\n{fence}"


def _join(blocks: Iterable[str]) -> str:
    text = ""
    for block in blocks:
        if len(text) + len(block) > MAX_CHARS:
            return f"{text}The rest is too long for this summary.\n"
        text += f"{block}\n\n"
    return text
