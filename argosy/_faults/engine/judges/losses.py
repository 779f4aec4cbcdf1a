"""Judges the sudden loss of a pod, a node or a zone: the other replicas must keep serving."""

from collections.abc import Collection, Iterable
from typing import Final

from argosy._diagnosis.traffic.scene import is_selected
from argosy._faults.engine.evidence import Evidence, Failure, Symptom
from argosy._faults.engine.judges.affinity import is_pinned_to_loss
from argosy._faults.engine.judges.judgement import Judgement, first_of
from argosy._faults.engine.judges.recovery import judge_recovery
from argosy._faults.engine.judges.requests import MIN_CONCLUSIVE, describe_losses, list_failed
from argosy._kube.objects.types import JsonObject


def share_service(pod: JsonObject, others: Collection[JsonObject], services: Iterable[JsonObject]) -> bool:
    """Return whether another pod stands in for this one behind a Service, whichever workload it belongs to."""
    return any(is_selected(pod, each) and any(is_selected(other, each) for other in others) for each in services)


def judge_redundancy(evidence: Evidence) -> Judgement[Failure]:
    """Require that each Service keeps a replica. The objects alone prove that, so no load can explain it."""
    before = [each for each in evidence.pods if each.existed(evidence.fault_s)]
    left = [each for each in before if each.name not in evidence.hit]
    hit = [each for each in before if each.name in evidence.hit]
    survivors = {each.workload for each in left}
    wiped_out = sorted(
        {
            each.workload
            for each in hit
            if each.workload not in survivors
            and not share_service(each.pod, [one.pod for one in left], evidence.services)
        }
    )
    sent = evidence.list_sent()
    if not wiped_out or not (failed := list_failed(sent)):
        return Judgement()
    text = f"{describe_losses(failed, sent)}, because no replica of {', '.join(wiped_out)} was left"
    return Judgement([Failure(Symptom.OUTAGE, text, failed, evidence.hit, is_certain=True)])


def judge_survivors(evidence: Evidence) -> Judgement[Failure]:
    """Require that some requests succeed before Kubernetes notices, because some go to the replicas that are left."""
    # The fault takes a moment to be in effect everywhere.
    sent = evidence.list_sent(evidence.fault_s + 1.0, evidence.noticed_s or evidence.healed_s)
    # One failed request fails a command's whole run.
    for name in sorted({each.name for each in sent if not each.is_command} - set(evidence.excused)):
        own = [each for each in sent if each.name == name]
        if len(own) < MIN_CONCLUSIVE or not all(each.has_failed for each in own):
            continue
        if not any(each.pod for each in own):
            return Judgement(doubts=[f"{name} reached no pod at all, so its way into the cluster was lost too"])
        if is_pinned_to_loss(evidence, own):
            continue
        text = f"all {len(own)} requests {name} failed, although other replicas were running"
        return Judgement([Failure(Symptom.OUTAGE, text, own, evidence.hit)])
    return Judgement()


def judge_loss(evidence: Evidence) -> Judgement[Failure]:
    """Apply the rules in turn. A worker or a backend's only pod may be away for a while, like any dependency."""
    if evidence.subject in evidence.workers or evidence.is_lone_backend(evidence.subject):
        return judge_recovery(evidence)
    return first_of(judge_redundancy, judge_survivors, judge_recovery)(evidence)


JUDGES: Final = (judge_loss,)
