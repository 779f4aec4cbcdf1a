"""Tells the observer which of a cluster's time a run of a scenario has taken, and what may still follow from it."""

from collections.abc import Sequence
from typing import Final

from argosy._faults.check.logbook import Reason, Run
from argosy._faults.engine.account import losses, outages, scope
from argosy._faults.engine.account.harms import Kind
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import Aftermath, Category, Evidence, Request

NEAR_S: Final = 5.0
SLOW_S: Final = 1.0


def close_period(bench: Bench, run: Run, begun_s: float) -> None:
    """End the time without faults at a run's fault, or else at its beginning."""
    calm, evidence = bench.observer.calm, run.evidence
    if run.obstacle and run.obstacle.reason is Reason.DISTURBED:
        calm.forget()
    elif evidence is None or evidence.category is Category.EXPERIMENT:
        calm.end(begun_s)
    else:
        calm.end(evidence.fault_s or begun_s, _find_aftermath(bench, run, evidence))


def _find_aftermath(bench: Bench, run: Run, evidence: Evidence) -> Aftermath | None:
    if evidence.category not in (Category.LOSS, Category.OUTAGE):
        return None
    hit = outages.list_affected(evidence) | {each.workload for each in losses.list_lost_pods(evidence)}
    allowances = [each for allow in run.planned.scenario.allowers for each in allow(evidence)]
    exiting = {pod for each in allowances if Kind.EXIT in each.kinds for pod in each.pods or ()}
    may_exit = sorted({each.workload for each in evidence.pods if each.name in exiting})
    since_s, workloads = evidence.healed_s, sorted(hit | scope.list_users(evidence, hit))
    return Aftermath(since_s, since_s + bench.settings.recovery_timeout_s, workloads, may_exit)


def keep_notable(requests: Sequence[Request]) -> list[Request]:
    """Return the requests around those that failed or were slow, because the other runs have most of the rest."""
    notable = (
        each
        for each in requests
        if each.has_failed or each.failed_pods or (each.latency_s > SLOW_S and not each.is_command)
    )
    slots = {at for each in notable for at in range(int(each.sent_s // NEAR_S) - 1, int(each.ended_s // NEAR_S) + 2)}
    return [each for each in requests if int(each.sent_s // NEAR_S) in slots]
