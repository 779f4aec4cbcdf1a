"""Writes a report as one HTML file without scripts, as JUnit XML and as Markdown."""

import contextlib
import errno
import os
import shlex
import stat
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, NamedTuple

from argosy._base.errors import UserError, describe_error
from argosy._base.files import atomic_file
from argosy._base.verdict import Verdict
from argosy._diagnosis.recording.text_redaction import redact_text
from argosy._faults.errors import MachineTrouble
from argosy._faults.report import junit, markdown, plot, text
from argosy._faults.report.frame import render_page
from argosy._faults.report.model import EXCUSE_HEADER, Report
from argosy._kube.versions.releases import RELEASE

DEFAULT_DIRECTORY: Final = "argosy-results"


class File(NamedTuple):
    """A file of a run's results. Without a path, the user has not asked for it."""

    path: str
    render: Callable[[], bytes]
    """Returns its content, which must be redacted."""
    mode: int = 0o644

    def write(self) -> None:
        """Write the whole file, or leave nothing of it. Raises UserError, which names it."""
        if not self.path:
            return
        content = self.render()
        try:
            Path(self.path).parent.mkdir(parents=True, exist_ok=True)
            if not self._swap(content):
                with open(self.path, "wb", opener=lambda path, flags: os.open(path, flags, self.mode)) as file:
                    file.write(content)
        except OSError as error:
            # Neither a part nor an earlier text may pass for this run's result.
            with contextlib.suppress(OSError):
                if _is_own_file(self.path):
                    os.unlink(self.path)
                else:
                    os.truncate(self.path, 0)
            kind = MachineTrouble if error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EIO) else UserError
            raise kind(f"cannot write {self.path}: {error.strerror or describe_error(error)}") from None

    def _swap(self, content: bytes) -> bool:
        """Replace the file atomically, and return whether that was possible."""
        # GitHub's runner must still own the summary that it has made, and a link or a pipe must stay one.
        if os.path.lexists(self.path) and not _is_own_file(self.path):
            return False
        try:
            atomic_file.write(self.path, content, self.mode)
        except OSError:  # It may be a mount point, or the disk may have room for it only once.
            return False
        return True


def _is_own_file(path: str) -> bool:
    found = os.lstat(path)
    return stat.S_ISREG(found.st_mode) and found.st_uid == os.geteuid()


def reserve_path(path: str, command: str, run_id: str) -> str:
    """Return where the report goes. Raises UserError now, instead of after the run, if it cannot be written."""
    if not os.path.basename(path):
        path = os.path.join(path or DEFAULT_DIRECTORY, f"{command}-{run_id}.html")
    directory = os.path.dirname(path) or "."
    try:
        os.makedirs(directory, exist_ok=True)
    except OSError as error:
        raise UserError(f"cannot write the report {path}: {describe_error(error)}; choose another --report") from None
    if (os.path.exists(path) and not os.path.isfile(path)) or not os.access(directory, os.W_OK):
        raise UserError(f"cannot write the report {path}; pass --report with a file in a writable directory")
    outdate_html(path, command)
    return path


def outdate_html(path: str, command: str) -> None:
    """Replace an earlier run's page, whose verdict would otherwise pass for that of a run which ends early."""
    if os.path.isfile(path):
        with contextlib.suppress(OSError):  # `reserve_path` reports a path that cannot be written.
            atomic_file.write(path, f"<!doctype html><p>The {command} did not finish.</p>\n".encode(), 0o644)


def render_html(report: Report, template: str = "report/report.html", **values: object) -> bytes:
    """Return the page. Another template may extend the usual one, and gets further `values`."""
    began = f"{datetime.fromtimestamp(report.started_s, UTC):%Y-%m-%d at %H:%M} UTC" if report.started_s else ""
    words = {"began": began, "release": RELEASE, "excuse_header": EXCUSE_HEADER, "output_title": text.OUTPUT_TITLE}
    helpers = {"quote": shlex.quote, "at": plot, "describe_remedies": text.describe_remedies}
    page = render_page(template, None, report=report, **words, **helpers, **values)
    return page.encode(errors="replace")


@contextlib.contextmanager
def files_for_errors(command: str, junit_path: str, summary_path: str = "") -> Iterator[None]:
    """Leave the block's error in the JUnit file and the summary. Raises UserError if one cannot be written."""

    def write(error: str) -> None:
        case = junit.Case(command, "setup", "error", error.partition("\n")[0], error)
        File(junit_path, lambda: _render_cases(command, 0.0, [case])).write()
        File(summary_path, lambda: markdown.format_error(command, error).encode(errors="replace")).write()

    write(f"The {command} did not finish.")  # A bad path should fail now, and an old result must not remain.
    try:
        yield
    except (UserError, ValueError, OSError) as error:
        with contextlib.suppress(UserError):  # The first error matters more.
            write(describe_error(error))
        raise


def list_ci_files(report: Report, junit_path: str, summary_path: str = "") -> list[File]:
    """Return the files for CI systems."""
    return [
        File(junit_path, lambda: _render_junit(report)),
        File(summary_path, lambda: markdown.format_markdown(report).encode(errors="replace")),
    ]


def write_junit(path: str, report: Report) -> None:
    """Write only the JUnit file. Raises UserError."""
    File(path, lambda: _render_junit(report)).write()


def _render_junit(report: Report) -> bytes:
    """Return a document with a test case for each of a report's cases.

    An inconclusive result is an error, because CI systems count skipped cases as success.
    """
    cases = []
    is_explained = any(each.outcome == "inconclusive" for each in report.cases)
    if report.doubts or (report.verdict is Verdict.INCONCLUSIVE and not is_explained):
        reasons = [*report.doubts, *report.warnings] or ["nothing was tested"]
        cases.append(junit.Case(report.command, "verdict", "error", reasons[0], "\n".join(reasons), "inconclusive"))
    elif report.condition and report.verdict is Verdict.PASSED:
        # CI systems show no message of a case that has passed.
        cases.append(junit.Case(report.command, "verdict", "skipped", report.qualified_verdict))
    for each in report.cases:
        case = junit.Case(each.group, each.name, message=each.text, details=f"To pass, {each.goal}.")
        if each.outcome == "failed":
            own = [one for one in report.problems if any(showing.case == each.title for showing in one.showings)]
            lines = [line for problem in own for line in text.format_problem(problem)]
            case = case._replace(status="failure", details="\n".join([case.details, *lines]))
        elif each.outcome == "inconclusive":
            case = case._replace(status="error", type="inconclusive")
        elif each.outcome != "passed":
            case = case._replace(status="skipped", message=f"{each.outcome}: {each.text}")
        cases.append(case)
    for risk in report.risks:
        accepting = None if risk.is_accepted else f"Accept: --accept {shlex.quote(risk.id)}"
        details = "\n".join(filter(None, [risk.remedy, risk.patch, accepting]))
        message = f"{'accepted risk' if risk.is_accepted else 'risk'}: {risk.text}"
        group = f"{report.command}.risk"
        cases.append(junit.Case(group, risk.name, "failure" if risk.is_failure else "skipped", message, details))
    return _render_cases(report.command, report.elapsed_s, cases, text.format_text(report))


def _render_cases(command: str, elapsed_s: float, cases: list[junit.Case], output: str = "") -> bytes:
    redacted = [each._replace(message=redact_text(each.message), details=redact_text(each.details)) for each in cases]
    return junit.build_document(f"argosy {command}", elapsed_s, redacted, output)
