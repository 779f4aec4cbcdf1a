"""The allowances that hold in every scenario."""

from collections.abc import Iterator
from typing import Final

from argosy._diagnosis.traffic.samples import Outcome
from argosy._faults.engine.account import losses, scope
from argosy._faults.engine.account.allowances import Allowance, Rule
from argosy._faults.engine.account.harms import REQUESTS, Harm, Kind
from argosy._faults.engine.causes.outages import has_only_timed_out
from argosy._faults.engine.evidence import Category, Evidence, Write
from argosy._faults.engine.judges.calls import explain_storm
from argosy._faults.engine.judges.crashes import is_crash_looping
from argosy._faults.engine.judges.recovery import find_lost_data
from argosy._faults.engine.judges.requests import MAX_QUIET_S, list_failed

MAX_STALL_S: Final = 2.0


def allow_consequences(evidence: Evidence) -> Iterator[Allowance]:
    """Let the users of a dependency that has lost its data fail, because no application comes through that."""
    if lost := find_lost_data(evidence):
        users = scope.list_users(evidence, lost.workloads) | set(lost.users)
        names = scope.list_requests(evidence, {*users, *lost.workloads})
        yield Allowance(Rule.LOST_DATA, REQUESTS, evidence.fault_s, requests=names)
        yield Allowance(
            Rule.LOST_DATA, {Kind.EXIT, Kind.UNREADY}, evidence.fault_s, pods=scope.list_pods(evidence, users)
        )
        yield Allowance(Rule.LOST_DATA, {Kind.NOT_RECOVERED})


def allow_in_faults(evidence: Evidence) -> Iterator[Allowance]:
    """Outside of changes, let retries save requests, and pods be slow to stop."""
    if not evidence.is_change:
        yield Allowance(Rule.RETRY, {Kind.RETRIED_REQUEST})
        yield Allowance(Rule.CUT_SHORT, {Kind.GRACE_KILL})


def allow_load(evidence: Evidence) -> Iterator[Allowance]:
    """Doubt what a busy machine explains. It cannot explain a crash loop, a storm, or keys that stay missing."""
    is_looping = any(is_crash_looping(each, evidence.unhindered_s) for each in evidence.pods if not each.deleted_s)
    yield Allowance(Rule.BUSY_MACHINE, {Kind.LOST_KEY}, covers=lambda each: _is_unread(evidence, each))
    if explain_storm(evidence):  # A stall may have started that, as one in production would.
        return
    if evidence.stall_s > MAX_STALL_S:
        # While this process stood still, so did the application, and timeouts ran out that normally would not.
        kinds = {Kind.UNREADY, Kind.SILENT, Kind.FAILED_JOB, *(() if is_looping else (Kind.EXIT, Kind.NOT_RECOVERED))}
        kinds |= set() if evidence.category is Category.LOSS and losses.list_wiped_out(evidence) else REQUESTS
        kinds |= set() if evidence.is_blocked else {Kind.STUCK}
        yield Allowance(Rule.BUSY_MACHINE, kinds, circumstance=f"while it stood still for {evidence.stall_s:.0f} s")
    if not evidence.is_overloaded:
        return
    yield Allowance(Rule.BUSY_MACHINE, {Kind.STALL, Kind.UNREADY})
    yield Allowance(
        Rule.BUSY_MACHINE, {Kind.NEEDLESS_OUTAGE}, covers=lambda each: has_only_timed_out(evidence, each.pod)
    )
    if evidence.category is not Category.OUTAGE and not evidence.stuck:
        yield Allowance(Rule.BUSY_MACHINE, {Kind.EXIT}, covers=lambda each: each.is_probe_kill and not is_looping)
    # Requests that still fail are a finding of their own, which says the same.
    is_failing = list_failed(evidence.list_sent(evidence.ended_s - MAX_QUIET_S))
    if not is_looping and not (is_failing and (evidence.is_change or not evidence.has_recovered)):
        yield Allowance(Rule.BUSY_MACHINE, {Kind.NOT_RECOVERED})


def _is_unread(evidence: Evidence, harm: Harm) -> bool:
    read = harm.detail.last_read if isinstance(harm.detail, Write) else None
    return read is None or (evidence.is_overloaded and read.outcome is Outcome.TIMED_OUT)
