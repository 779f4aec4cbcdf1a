"""What the sudden loss of a pod, a node or a zone may cost. The other replicas must keep serving."""

from collections.abc import Collection, Iterable, Iterator
from typing import Final

from argosy._diagnosis.traffic.scene import is_selected
from argosy._faults.engine.account import scope
from argosy._faults.engine.account.allowances import Allowance, Rule
from argosy._faults.engine.account.harms import REQUESTS, Kind
from argosy._faults.engine.evidence import Evidence, PodTimeline, Request
from argosy._faults.engine.judges.affinity import is_pinned_to_loss
from argosy._faults.engine.judges.recovery import describe_recovery
from argosy._faults.engine.judges.requests import MIN_CONCLUSIVE
from argosy._kube.objects.types import JsonObject


def share_service(pod: JsonObject, others: Collection[JsonObject], services: Iterable[JsonObject]) -> bool:
    """Return whether another pod stands in for this one behind a Service, whichever workload it belongs to."""
    return any(is_selected(pod, each) and any(is_selected(other, each) for other in others) for each in services)


def list_lost_pods(evidence: Evidence) -> list[PodTimeline]:
    """Return the pods that were killed, or ran on a lost node."""
    return [each for each in evidence.pods if each.name in evidence.hit or each.node in evidence.lost_nodes]


def _is_backend(evidence: Evidence) -> bool:
    """Return whether a worker or a backend's only pod was killed, which may be away like any dependency."""
    return evidence.subject in evidence.workers or evidence.is_lone_backend(evidence.subject)


def list_wiped_out(evidence: Evidence) -> list[str]:
    """Return the servers that had no replica left behind their Services, although they are no singletons."""
    before = [each for each in evidence.pods if each.existed(evidence.fault_s) and not _is_backend(evidence)]
    left = [each for each in before if each.name not in evidence.hit]
    alone = (each for each in before if not share_service(each.pod, [one.pod for one in left], evidence.services))
    hit = {each.workload for each in alone if each.name in evidence.hit}
    return sorted(hit - {each.workload for each in left} - set(evidence.singletons))


def list_unserved(evidence: Evidence) -> dict[str, list[Request]]:
    """Return the requests of which no surviving replica served any before Kubernetes noticed, by their names."""
    # The fault takes a moment to be in effect everywhere, and one failed request fails a command's whole run.
    sent = evidence.list_sent(evidence.fault_s + 1.0, evidence.noticed_s or evidence.healed_s)
    names = {each.name for each in sent if not each.is_command and not _is_backend(evidence)} - set(evidence.excused)
    own = ((name, [each for each in sent if each.name == name]) for name in sorted(names))
    failed = (
        (name, each) for name, each in own if len(each) >= MIN_CONCLUSIVE and all(one.has_failed for one in each)
    )
    return {
        name: each
        for name, each in failed
        if not (any(one.pod for one in each) and is_pinned_to_loss(evidence, each))
    }


def allow_loss(evidence: Evidence) -> Iterator[Allowance]:
    """Let the lost pods lose their requests, and those that need them fail, until the errors should have ended."""
    lost, since_s, until_s = list_lost_pods(evidence), evidence.fault_s, scope.find_deadline_s(evidence)
    pods, workloads = {each.name for each in lost}, {each.workload for each in lost}
    if evidence.lost_nodes:  # A dependency in another namespace has no timelines, and may have been there too.
        workloads |= {
            each.workload for each in evidence.dependencies if each.namespace not in ("", evidence.namespace)
        }
    yield Allowance(Rule.LOST_POD, {Kind.EXIT, Kind.UNREADY}, since_s, pods=pods)
    yield Allowance(Rule.LOST_POD, {Kind.FAILED_JOB}, since_s, covers=lambda each: each.workload in workloads)
    yield from scope.allow_dependents(evidence, workloads)

    wiped_out, unserved = list_wiped_out(evidence), list_unserved(evidence)
    down = scope.list_requests(evidence, {*wiped_out, *scope.list_users(evidence, wiped_out)})
    if cut_off := {name for name, own in unserved.items() if not any(each.pod for each in own)} - down:
        yield Allowance(Rule.NO_WAY_IN, REQUESTS, since_s, until_s, requests=cut_off)
    # The user's limit for a singleton holds in place of these.
    limited = {name for each in workloads & evidence.max_downtimes_s.keys() for name in evidence.singletons[each]}
    barred = {*down, *unserved, *(() if evidence.lost_nodes else limited)}
    direct = scope.list_requests(evidence, workloads) - barred
    yield Allowance(Rule.LOST_POD, REQUESTS, since_s, until_s, {*pods, ""}, direct)
    indirect = scope.list_requests(evidence, scope.list_users(evidence, workloads)) - barred
    yield Allowance(Rule.DEPENDENCY_AWAY, REQUESTS, since_s, until_s, requests=indirect)
    yield Allowance(Rule.DEPENDENCY_AWAY, REQUESTS, since_s, requests=set(evidence.excused) - down)


ALLOWERS: Final = (allow_loss,)
JUDGES: Final = (describe_recovery,)
