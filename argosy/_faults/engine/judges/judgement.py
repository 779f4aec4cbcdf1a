"""What a judge returns, and how the judgements of several compose into one verdict."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from argosy._faults.engine.evidence import Cause, Evidence, Failure

BUSY: Final = "this machine was too busy to judge"


@dataclass(frozen=True)
class Judgement[Finding]:
    """What one judge, or several together, make of some evidence. It is a pass without findings and doubts."""

    findings: Sequence[Finding] = ()
    """What counts against the application."""
    doubts: Sequence[str] = ()
    """Why the evidence proves too little, or may be the doing of the test's own cluster or machine."""
    covered: Sequence[str] = ()
    """What the evidence has shown."""
    gaps: Sequence[str] = ()
    """What a pass would not show, although that is nobody's fault."""
    is_busy: bool = False
    """Whether a doubt comes from the load on this machine, so that another run may do better."""
    risks: Sequence[Cause] = ()
    """The weaknesses that did no harm this time."""
    notes: Sequence[str] = ()
    """What the user should know, although it counts for nothing."""


type Judge = Callable[[Evidence], Judgement[Failure]]


def combine[Finding](judgements: Iterable[Judgement[Finding]]) -> Judgement[Finding]:
    """Return the judgement that has all that these have."""
    parts = list(judgements)
    return Judgement(
        [finding for each in parts for finding in each.findings],
        [doubt for each in parts for doubt in each.doubts],
        [text for each in parts for text in each.covered],
        [gap for each in parts for gap in each.gaps],
        any(each.is_busy for each in parts),
        [risk for each in parts for risk in each.risks],
        [note for each in parts for note in each.notes],
    )


def blame_load(reason: str) -> Judgement[Failure]:
    """Return the doubt for what a busy machine has caused."""
    return Judgement(doubts=[f"{BUSY}: {reason}"], is_busy=True)
