"""Says which workloads, pods and requests a disturbance can rightly reach."""

import math
from collections.abc import Collection, Iterator

from argosy._faults.engine.account.allowances import Allowance, Rule
from argosy._faults.engine.account.harms import Kind
from argosy._faults.engine.evidence import Evidence, trace_users
from argosy._faults.engine.judges.requests import MAX_QUIET_S


def list_users(evidence: Evidence, workloads: Collection[str]) -> set[str]:
    """Return the workloads that use some of these, directly or through others.

    Nothing is known about what a workload outside the target uses, so all of those count.
    """
    strangers = list_strangers(evidence) - set(workloads) if workloads else set()
    return strangers | trace_users(evidence.dependencies, {*workloads, *strangers})


def list_strangers(evidence: Evidence) -> set[str]:
    """Return the workloads outside the target, except for its dependencies."""
    known = {*evidence.targets, *(one for each in evidence.dependencies for one in each.workloads)}
    return {each.workload for each in evidence.pods if evidence.targets and each.workload not in known}


def list_pods(evidence: Evidence, workloads: Collection[str]) -> set[str]:
    """Return the names of all pods that some workloads have had."""
    return {each.name for each in evidence.pods if each.workload in workloads}


def list_requests(evidence: Evidence, workloads: Collection[str]) -> set[str]:
    """Return the requests that go to some workloads. Nothing says where a command's go, so they always count."""
    serving = {each.name: evidence.serving.get(each.name, ()) for each in evidence.requests}
    return {name for name, own in serving.items() if workloads and (not own or not set(workloads).isdisjoint(own))}


def find_deadline_s(evidence: Evidence) -> float:
    """Return until when errors may go on after a fault. If they never ended, those at the end count."""
    if evidence.has_recovered:
        return math.inf
    since_s = evidence.noticed_s or evidence.healed_s
    last_s = max((each.sent_s for each in evidence.list_sent()), default=since_s)
    return max(since_s, last_s - 2 * MAX_QUIET_S)


def allow_dependents(evidence: Evidence, workloads: Collection[str]) -> Iterator[Allowance]:
    """Let the users of workloads that have lost pods become unready or exit. The outages judge how they do that."""
    if users := list_users(evidence, workloads):
        pods = list_pods(evidence, users)
        yield Allowance(Rule.DEPENDENCY_AWAY, {Kind.UNREADY}, evidence.fault_s, pods=pods)
        yield Allowance(Rule.RECONNECTING, {Kind.EXIT}, evidence.fault_s, pods=pods)
        yield Allowance(Rule.DEPENDENCY_AWAY, {Kind.FAILED_JOB}, evidence.fault_s)
