"""The one way out for what a check or a chaos test prints, and the order in which it ends.

Each line passes the redactor. The verdict is printed before any file is written, so a full disk cannot lose it.
"""

import contextlib
import sys
from collections.abc import Iterable
from dataclasses import dataclass

from argosy._base.errors import UserError
from argosy._base.terminal import sanitize_text
from argosy._faults.report.files import File
from argosy._faults.report.model import Report
from argosy._faults.report.text import format_json
from argosy.deploy.lifecycle.known_secrets import redact_output


@dataclass(frozen=True)
class Console:
    """Prints to the standard streams. With `as_json`, the standard output gets nothing but the result."""

    as_json: bool = False

    def say(self, text: str) -> None:
        """Print a line of progress."""
        _print(sanitize_text(redact_output(text)), is_error=self.as_json)

    def conclude(self, report: Report, summary: str, files: Iterable[File]) -> None:
        """Print the result, and then write the files. `report.unwritten` gets those that cannot be written."""
        _print(format_json(report) if self.as_json else f"\n{redact_output(summary)}", is_error=False)
        for file in files:
            try:
                file.write()
            except UserError as error:
                report.unwritten = [*report.unwritten, str(error)]
                text = f"argosy: {error}. That is trouble with this machine; the verdict is still {report.verdict}."
                _print(sanitize_text(redact_output(text)), is_error=True)


def _print(text: str, *, is_error: bool) -> None:
    # The terminal may be gone, and the faults must still be healed and the files written.
    with contextlib.suppress(OSError):
        # Without a flush, a thread that the user's code has started could delay the text.
        print(text, file=sys.stderr if is_error else sys.stdout, flush=True)
