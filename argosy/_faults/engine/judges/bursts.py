"""Says whether a burst of requests has tested the application, or rather this machine."""

from dataclasses import dataclass
from typing import Final

from argosy._faults.engine.evidence import Evidence, Failure
from argosy._faults.engine.judges.judgement import Judgement, blame_load

MAX_CPU_USE: Final = 0.9
"""Beyond this, the pods got less CPU time than they asked for, which they might have got in production."""


@dataclass(frozen=True)
class BurstFacts:
    """How a burst went on this machine."""

    cpu_use: float
    """The share of the machine's CPU time that was in use."""
    is_weak: bool
    """Whether it had far fewer requests than intended."""


def is_busy(evidence: Evidence) -> bool:
    """Return whether this machine, and not the application, may have been the limit."""
    return evidence.is_overloaded or evidence.read_own(BurstFacts).cpu_use > MAX_CPU_USE


def judge_strength(evidence: Evidence) -> Judgement[Failure]:
    """Require that it was a burst."""
    if evidence.read_own(BurstFacts).is_weak:
        return blame_load("it could not send the requests fast enough for a burst")
    return Judgement()
