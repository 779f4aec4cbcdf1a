"""Judges a burst of requests: any of them may fail, but no container may end, and the errors must stop with it."""

from dataclasses import dataclass
from typing import Final

from argosy._faults.engine.evidence import Evidence, Failure, Symptom
from argosy._faults.engine.judges.judgement import Judgement, blame_load
from argosy._faults.engine.judges.outages import describe_restarts
from argosy._faults.engine.judges.recovery import judge_recovery

MAX_CPU_USE: Final = 0.9
"""Beyond this, the pods got less CPU time than they asked for, which they might have got in production."""


@dataclass(frozen=True)
class BurstFacts:
    """How a burst went on this machine."""

    cpu_use: float
    """The share of the machine's CPU time that was in use."""
    is_weak: bool
    """Whether it had far fewer requests than intended."""


def judge_burst(evidence: Evidence) -> Judgement[Failure]:
    """Require that nothing restarts and that errors end, unless this machine was too busy to tell."""
    facts = evidence.read_own(BurstFacts)
    if restarted := evidence.list_restarted():
        judgement = Judgement([Failure(Symptom.RESTARTS, describe_restarts(evidence), pods=restarted)])
    else:
        judgement = judge_recovery(evidence)
    problem = judgement.findings[0].text if judgement.findings else evidence.trouble
    if problem and (evidence.is_overloaded or facts.cpu_use > MAX_CPU_USE):
        return blame_load(f"{problem} while {facts.cpu_use:.0%} of its CPU time was in use")
    if facts.is_weak and not problem:
        return blame_load("it could not send the requests fast enough for a burst")
    return judgement
