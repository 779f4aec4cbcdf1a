"""Runs scenarios on a cluster that has the released version: the change, or what the new version has failed."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from argosy._faults.check.judging.attempts import Attempt, Finding
from argosy._faults.check.judging.known import list_counterparts
from argosy._faults.check.judging.records import Record, build_record, demote, list_lessons
from argosy._faults.check.logbook import Obstacle, Reason, Role
from argosy._faults.check.options import Skip
from argosy._faults.check.planning import Planned, list_applicable, plan_change
from argosy._faults.check.running.attempts import Attempts
from argosy._faults.check.running.stages import Orders
from argosy._faults.check.running.versions import add_version, complete_topology
from argosy._faults.check.selection import find_skip
from argosy._faults.engine.disturbance import Subject
from argosy._faults.engine.learnt import Learnt
from argosy._faults.report.model import LABELS

MAX_COMPARISONS: Final = 2
"""An old weakness need not show in every run."""


async def run_change(attempts: Attempts, orders: Orders, skips: Sequence[Skip] = ()) -> None:
    """Upgrade to the new version and roll back, and enter the runs in the logbook. Raises Interrupted."""
    bench, logbook, accepts = attempts.bench, attempts.shared.logbook, orders.policy.accepts_finding
    logbook.plan += (plan := plan_change())
    attempts.repairs, is_broken = False, False
    for planned in plan:
        obstacle = find_skip(bench.topology, skips, planned)
        if is_broken:
            obstacle = Obstacle(Reason.DOES_NOT_APPLY, "the new version never came to work")
        if obstacle:
            logbook.add_unrun(planned, obstacle, attempts.version)
            continue
        bench.say(f"{planned.name}: {planned.scenario.goal}")
        decision, runs = await attempts.decide(planned, orders.learnt, accepts)
        logbook.decisions.append(replace(decision, replay=orders.format_replay(plan[0], orders.learnt)))
        attempt = demote(build_record(decision, runs, set(), (), accepts)).attempt
        bench.say(f"  {LABELS[attempt.outcome]}: {attempt.text}")
        is_broken = attempt.has_broken
        if planned is plan[0]:
            await complete_topology(bench)
            add_version(attempts, "after the upgrade", role=Role.UPGRADED)


async def compare(attempts: Attempts, failed: Sequence[Record], every: Sequence[Record]) -> None:
    """Repeat the failed scenarios, as far as the released version has what they act on. Raises Interrupted."""
    bench, logbook = attempts.bench, attempts.shared.logbook
    possible, learnt = list_applicable(bench.topology, 0), Learnt(list_lessons(every))
    wanted = dict.fromkeys(planned for each in failed for planned in list_counterparts(each))

    def is_seen(_attempt: Attempt, _finding: Finding) -> bool:
        return True  # No failure of the released version needs to be confirmed.

    for planned in sorted(wanted, key=lambda each: each.scenario.is_lasting(bench.topology, each.subject)):
        if planned not in possible and planned.scenario.subject not in (Subject.PLACE, Subject.CLUSTER):
            continue
        bench.say(f"Repeating {planned} on the released version")
        for _ in range(MAX_COMPARISONS):
            decision, runs = await attempts.decide(planned, learnt, is_seen)
            logbook.comparisons.append(decision)
            bench.say(f"  {LABELS[runs[-1].outcome]}: {runs[-1].text}")
            if runs[-1].findings or not _may_be_missed(failed, planned):
                break


def _may_be_missed(failed: Sequence[Record], planned: Planned) -> bool:
    """Return whether a scenario's failure was one of requests for a short time, which one run may not show."""
    own = (one for each in failed if planned in list_counterparts(each) for one in each.attempt.findings)
    return any(each.failure.requests and not (each.failure.is_lasting or each.failure.is_certain) for each in own)
