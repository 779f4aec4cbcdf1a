"""Asks a scenario's judges, and applies the rules that hold for every scenario."""

from collections.abc import Iterable
from typing import Final

from argosy._faults.engine.evidence import Category, Evidence, Failure, Symptom
from argosy._faults.engine.judges.crashes import is_crash_looping
from argosy._faults.engine.judges.durability import judge_writes
from argosy._faults.engine.judges.judgement import Judge, Judgement, blame_load, combine
from argosy._faults.engine.judges.recovery import explain_lost_data
from argosy._faults.engine.judges.requests import MAX_QUIET_S, MIN_PER_REQUEST, are_enough, list_failed
from argosy._faults.engine.judges.workers import judge_exchanges

MAX_STALL_S: Final = 2.0
MAX_BURST_S: Final = 5.0
_SHORTENED: Final = "--outage has shortened the faults, so a program or probe that gives up later goes unnoticed"


def judge(evidence: Evidence, judges: Iterable[Judge]) -> Judgement[Failure]:
    """Return the judgement on one run of a scenario. A finding outranks a doubt, and a doubt a gap."""
    if evidence.category is Category.EXPERIMENT:
        return combine([_judge_action(evidence), *(each(evidence) for each in judges)])
    if loss := explain_lost_data(evidence):  # No application comes through that.
        return Judgement(gaps=[loss])
    judgement = combine([_judge_action(evidence), *(each(evidence) for each in judges), judge_writes(evidence)])
    if not judgement.findings and not judgement.doubts:
        judgement = combine([judgement, _judge_end(evidence), judge_exchanges(evidence)])
    if judgement.findings:
        # While this process stood still, so did the application, and timeouts ran out that normally would not.
        if evidence.stall_s > MAX_STALL_S and not judgement.findings[0].is_certain:
            return blame_load(f"it stood still for {evidence.stall_s:.0f} s")
        return judgement
    if judgement.doubts or judgement.gaps:
        return judgement
    # No request can fail if next to none is sent. If all are excused, they have only had to show the recovery.
    sent = [each for each in evidence.list_sent() if each.name not in evidence.excused] or evidence.list_sent()
    if not are_enough(sent, MIN_PER_REQUEST):
        return blame_load(f"only {len(sent)} requests were sent")
    return judgement


def _judge_action(evidence: Evidence) -> Judgement[Failure]:
    """Pass on what the action itself has found out about its effect."""
    if not (evidence.fault_s and evidence.healed_s):
        return Judgement(doubts=[evidence.doubt or "the scenario did not record when it acted"])
    return Judgement(
        doubts=list(filter(None, (evidence.lapse, evidence.doubt))),
        is_busy=evidence.lapse is not None,
        gaps=[evidence.gap] if evidence.gap else [],
        notes=[_SHORTENED] if evidence.usual_length_s else [],
    )


def _judge_end(evidence: Evidence) -> Judgement[Failure]:
    """Require that the application has recovered. In production, nobody would come to repair it."""
    if evidence.trouble is None:
        return Judgement()
    text = f"it did not recover: {evidence.trouble}"
    present = [each for each in evidence.pods if not each.deleted_s]
    crashing = [each.name for each in present if is_crash_looping(each, evidence.unhindered_s)]
    unready = [each.name for each in present if not each.was_ready(evidence.ended_s)]
    if not crashing and evidence.is_overloaded:
        return blame_load(text)
    failed = list_failed(evidence.list_sent(evidence.ended_s - MAX_QUIET_S))
    return Judgement([Failure(Symptom.NOT_RECOVERED, text, failed, crashing or unready, is_lasting=True)])


def may_be_chance(evidence: Evidence, failure: Failure) -> bool:
    """Return whether a stall of this machine, such as of its disk, could explain a failure that has no known cause.

    That takes a minority of the requests, lost in one short burst or while the machine was overloaded.
    """
    times = [each.sent_s for each in failure.requests]
    if (
        failure.symptom is not Symptom.LOST_REQUESTS
        or failure.is_lasting
        or 2 * len(times) >= len(evidence.list_sent())
    ):
        return False
    return evidence.is_overloaded or max(times) - min(times) <= MAX_BURST_S
