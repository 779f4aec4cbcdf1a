"""What a fault of a dependency or of DNS may cost. Requests may fail, but the application must come through."""

from collections.abc import Iterator
from typing import Final

from argosy._faults.engine.account import scope
from argosy._faults.engine.account.allowances import Allowance, Rule
from argosy._faults.engine.account.harms import REQUESTS, SLACK_S, Kind
from argosy._faults.engine.account.needless_outages import judge_needless_outages
from argosy._faults.engine.evidence import Evidence, Failure
from argosy._faults.engine.judges.judgement import Judgement
from argosy._faults.engine.judges.recovery import describe_recovery


def list_affected(evidence: Evidence) -> set[str]:
    """Return the workloads that the fault has hit, and all that use them or the dependency."""
    hit = evidence.list_hit_workloads() | set(evidence.dependency.users if evidence.dependency else ())
    return hit | scope.list_users(evidence, hit)


def allow_errors(evidence: Evidence, rule: Rule = Rule.DEPENDENCY_AWAY) -> Iterator[Allowance]:
    """Let the requests to the affected workloads fail, until the errors should have ended."""
    names = scope.list_requests(evidence, list_affected(evidence) or {evidence.subject})
    yield Allowance(rule, REQUESTS, evidence.fault_s, scope.find_deadline_s(evidence), requests=names)


def allow_errors_if_required(evidence: Evidence) -> Iterator[Allowance]:
    """Do the same, unless the user has called the dependency optional."""
    if not (evidence.dependency and evidence.dependency.is_optional):
        yield from allow_errors(evidence)


def allow_unreadiness(evidence: Evidence, rule: Rule = Rule.DEPENDENCY_AWAY) -> Iterator[Allowance]:
    """Let the affected pods become unready, which only their requests can show to be wrong, and Jobs fail."""
    yield Allowance(rule, {Kind.UNREADY}, evidence.fault_s, pods=scope.list_pods(evidence, list_affected(evidence)))
    yield Allowance(rule, {Kind.FAILED_JOB}, evidence.fault_s)


def allow_workers_to_exit(evidence: Evidence) -> Iterator[Allowance]:
    """Let the affected workers exit. A server's restart would cure nothing, and its backoff prolong the outage."""
    affected = list_affected(evidence)
    unknown = {each for each in affected if evidence.targets and each not in evidence.targets}
    pods = scope.list_pods(evidence, (affected & set(evidence.workers)) | unknown)
    yield Allowance(Rule.RECONNECTING, {Kind.EXIT}, evidence.fault_s, pods=pods)


def allow_all_to_exit(evidence: Evidence) -> Iterator[Allowance]:
    """Let the affected servers exit too, if their old connections never work again or they have just started."""
    own = evidence.dependency.workloads if evidence.dependency else ()
    pods = scope.list_pods(evidence, list_affected(evidence) - {*own})
    if evidence.outage.starts_pods and evidence.dependency:
        pods &= {each.name for each in evidence.pods if (each.created_s or 0.0) >= evidence.fault_s - SLACK_S}
    yield Allowance(Rule.RECONNECTING, {Kind.EXIT}, evidence.fault_s, pods=pods)


def describe_restarts(evidence: Evidence) -> Judgement[Failure]:
    """Say which containers have ended."""
    if not (restarted := evidence.list_restarted()):
        return Judgement(covered=["no restart"])
    if not evidence.list_restarted(but=evidence.workers):
        return Judgement(covered=["only workers restarted"])
    return Judgement(covered=[f"containers were restarted in {len(restarted)} of {len(evidence.hit)} pods"])


ALLOWERS: Final = (allow_errors_if_required, allow_unreadiness, allow_workers_to_exit)
LENIENT_ALLOWERS: Final = (allow_errors, allow_unreadiness, allow_workers_to_exit, allow_all_to_exit)
"""For the faults that take connections away without a word, which no client can notice at once."""
JUDGES: Final = (describe_restarts, describe_recovery, judge_needless_outages)
