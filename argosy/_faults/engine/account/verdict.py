"""Gives the judgement on one run: its account decides what counts, and its judges whether it proves enough."""

import math
from collections.abc import Iterable, Sequence
from typing import Final

from argosy._diagnosis.traffic.scene import group
from argosy._faults.engine.account import general, repeats, singletons
from argosy._faults.engine.account.allowances import Account, Allowance, Allower, Effect, Rule, settle_account
from argosy._faults.engine.account.changes import describe_grace_kills
from argosy._faults.engine.account.findings import describe_harms
from argosy._faults.engine.account.harms import Harm, Kind, list_harms
from argosy._faults.engine.evidence import Category, Evidence, Failure, Symptom
from argosy._faults.engine.judges.calls import judge_calls
from argosy._faults.engine.judges.durability import count_writes
from argosy._faults.engine.judges.judgement import BUSY, Judge, Judgement, blame_load, combine
from argosy._faults.engine.judges.requests import MIN_PER_REQUEST, are_enough
from argosy._faults.engine.judges.workers import describe_exchanges

MAX_BURST_S: Final = 5.0
_SHORTENED: Final = "--outage has shortened the faults, so a program or probe that gives up later goes unnoticed"


def draw_account(evidence: Evidence, allowers: Iterable[Allower]) -> Account:
    """Return what becomes of each harm of a run. A harm of an experiment is the check's own doing."""
    if evidence.category is Category.EXPERIMENT:
        return Account()
    asked = (
        general.allow_consequences,
        singletons.allow_singletons,
        repeats.allow_repeats,
        *allowers,
        general.allow_in_faults,
        general.allow_load,
    )
    return settle_account(list_harms(evidence), (each for allow in asked for each in allow(evidence)))


def judge(evidence: Evidence, account: Account, judges: Iterable[Judge]) -> Judgement[Failure]:
    """Return the judgement on one run. Its findings are the harms that no allowance has claimed, and nothing else."""
    general_judges = (singletons.judge_shared_node, count_writes, describe_exchanges, judge_calls, _judge_amount)
    asked = [each(evidence) for each in (_judge_action, *judges, *general_judges)]
    assert not any(each.findings for each in asked)
    by_text = group(account.claimed, lambda claim: (claim[0].rule, claim[0].circumstance)).values()
    claims = (_judge_claim(evidence, same[0][0], [harm for _, own in same for harm in own]) for same in by_text)
    return combine([Judgement(describe_harms(evidence, account.unclaimed)), *asked, *claims])


def _judge_claim(evidence: Evidence, allowance: Allowance, harms: Sequence[Harm]) -> Judgement[Failure]:
    rule, circumstance = allowance.rule, allowance.circumstance
    if rule.effect is Effect.RISK:
        describe = repeats.describe_risks if rule is Rule.AT_LEAST_ONCE else describe_grace_kills
        return Judgement(risks=describe(evidence, harms))
    if rule.effect is Effect.EXCUSED:
        risks = singletons.list_needless_losses(evidence, harms) if rule is Rule.SINGLETON else []
        if not circumstance or not (failed := [each for each in harms if each.kind is Kind.FAILED_REQUEST]):
            return Judgement(risks=risks)
        length_s = math.ceil(max(each.ended_s for each in failed) - min(each.begun_s for each in failed))
        covered = f"not counting {len(failed)} that failed within {length_s} s {circumstance}"
        return Judgement(covered=[covered], risks=risks)
    text = f"{describe_harms(evidence, harms)[0].text} {circumstance}".rstrip()
    text = text if rule is Rule.BUSY_MACHINE else f"{text}, but {rule.reason}"
    if rule.effect is Effect.DOUBT:
        return Judgement(doubts=[text])
    return Judgement(doubts=[f"{BUSY}: {text}"], is_busy=True)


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


def _judge_amount(evidence: Evidence) -> Judgement[Failure]:
    """Require some requests, because none can fail if next to none is sent."""
    is_pointless = evidence.gap or evidence.doubt or evidence.stuck or not evidence.fault_s
    if is_pointless or evidence.category in (Category.EXPERIMENT, Category.CALM):
        return Judgement()
    # If all are excused, they have only had to show the recovery.
    sent = [each for each in evidence.list_sent() if each.name not in evidence.excused] or evidence.list_sent()
    return Judgement() if are_enough(sent, MIN_PER_REQUEST) else blame_load(f"only {len(sent)} requests were sent")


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
