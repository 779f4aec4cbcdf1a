"""What a report of `argosy check` or `argosy chaos test` contains, whatever its format.

Its texts are sentences without their final period, unless they are several lines of a program's output.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Literal, NamedTuple

from argosy._base.verdict import Verdict
from argosy._base.well_known import SECRET_PLACEHOLDER
from argosy._faults.report.plot import Plot
from argosy._kube.objects.types import JsonObject

Outcome = Literal["passed", "failed", "accepted", "known", "at risk", "inconclusive", "not covered"]
LABELS: Final[dict[Outcome, str]] = {
    "failed": "FAIL",
    "accepted": "ACCEPTED",
    "known": "KNOWN",
    "at risk": "RISK",
    "inconclusive": "INCONCLUSIVE",
    "passed": "PASS",
    "not covered": "not covered",
}


class Table(NamedTuple):
    """A table whose first row is its header. In HTML, row N has the ID `ID-N`."""

    id: str
    title: str
    rows: Sequence[Sequence[str]]
    caption: str = ""


class Showing(NamedTuple):
    """How a problem showed in one case."""

    case: str
    """The case's title."""
    text: str
    cause: str | None = None
    plot: Plot | None = None


@dataclass
class Problem:
    """One distinct cause of failure, with all cases that showed it."""

    id: str
    """What `--accept` takes."""
    showings: list[Showing]
    is_accepted: bool = False
    explanation: Sequence[str] = ()
    """Further lines, such as what was observed if there is no cause."""
    advice: str | None = None
    fix: str | None = None
    patch: str | None = None
    """The fix as YAML, if no trial has judged it."""
    trials: Sequence[str] = ()
    is_fixed: bool | None = None
    """Whether the fix passed a trial, or None if that is not known."""
    replay: str | None = None
    table: Table | None = None
    names: Sequence[str] = ()
    """What accepts it in a file, in place of its ID."""
    reason: str | None = None
    """Why it is accepted."""
    output: str = ""
    """The end of what a failed command printed."""
    is_known: bool = False
    """Whether it is accepted only because the released version has it too."""


@dataclass(frozen=True)
class Risk:
    """A weakness that no case has shown."""

    id: str
    name: str
    """It stays the same between runs."""
    text: str
    remedy: str
    """A line that says what to do."""
    patch: str | None
    brief_patch: str | None
    """The patch with one line for each object."""
    is_accepted: bool
    is_failure: bool
    reason: str | None = None
    """Why it is accepted."""


class Accepting(NamedTuple):
    """How to accept a report's failures in the user's file."""

    text: str
    entries: str
    """The YAML to paste."""


class Run(NamedTuple):
    """One run of a case, which may also be a repetition or the trial of a fix."""

    label: str
    outcome: Outcome
    plot: Plot | None


class Excuse(NamedTuple):
    """Harm that did not count against the application, in the words of a table's row."""

    allowance: str
    harm: str
    pods: str
    reason: str


EXCUSE_HEADER: Final = Excuse("Allowance", "Harm", "Pods", "Why it does not count")


class Companion(NamedTuple):
    """A file or a directory that belongs to a report."""

    path: str
    text: str
    """What it holds, and how to use it."""


@dataclass
class Case:
    """One thing that the application had to show, such as a scenario."""

    group: str
    name: str
    """It stays the same between runs, so that CI systems can follow it."""
    title: str
    goal: str
    outcome: Outcome
    text: str
    runs: Sequence[Run] = ()
    excused: Sequence[Excuse] = ()


@dataclass
class Report:
    """The result of one command. `problems` has those of the program before those of its manifests."""

    command: str
    target: str
    verdict: Verdict
    conclusion: str | None
    """The last line, after the verdict. Without it, the problems or doubts are the last word."""
    elapsed_s: float
    replay: str
    condition: str = ""
    """What the verdict depends on, such as `only with the patch a.yaml`. `conclusion` must say so too."""
    started_s: float = 0.0
    """The Unix time at which the run began, or 0 if that is not known."""
    companions: Sequence[Companion] = ()
    problems: Sequence[Problem] = ()
    risks: Sequence[Risk] = ()
    cases: Sequence[Case] = ()
    doubts: Sequence[str] = ()
    not_covered: Sequence[str] = ()
    warnings: Sequence[str] = ()
    notes: Sequence[str] = ()
    patch: str | None = None
    """The fixes that passed their trials."""
    accepting: Accepting | None = None
    details: Sequence[str] = ()
    """The lines with which the terminal's summary begins."""
    closing: Sequence[str] = ()
    """The lines with which it ends, such as the names of files."""
    figures: Mapping[str, str] = field(default_factory=dict)
    plot: Plot | None = None
    tables: Sequence[Table] = ()
    data: JsonObject = field(default_factory=dict)
    """The command's own keys in JSON."""
    unwritten: Sequence[str] = ()
    """What went wrong with each file that could not be written. That is known only after the verdict is printed."""

    @property
    def exit_code(self) -> int:
        """The verdict's exit code. A missing file turns that of a pass into that for trouble with the machine."""
        has_trouble = self.unwritten and self.verdict is Verdict.PASSED
        return (Verdict.INCONCLUSIVE if has_trouble else self.verdict).exit_code

    @property
    def qualified_verdict(self) -> str:
        """The verdict with what it depends on, such as `passed only with 1 accepted finding`."""
        return f"{self.verdict.value} {self.condition}".rstrip()

    @property
    def replay_advice(self) -> str:
        """What to do before a replay command can run, or an empty string."""
        has_gaps = SECRET_PLACEHOLDER in self.replay
        return f"Put your own values in place of {SECRET_PLACEHOLDER} before you run it." if has_gaps else ""

    def list_doubts(self) -> list[str]:
        """Return the doubts about the whole run, and then those about single cases."""
        unclear = [each for each in self.cases if each.outcome == "inconclusive" and each.text not in self.doubts]
        return [*self.doubts, *(f"{each.title}: {each.text}" for each in unclear)]
