"""Judges whether errors have ended once their reason had gone, after a loss as well as after an outage."""

from collections.abc import Sequence

from argosy._faults.engine.evidence import Evidence, Failure, Request, Symptom
from argosy._faults.engine.judges.judgement import Judgement
from argosy._faults.engine.judges.requests import MAX_QUIET_S, describe_losses, list_failed


def judge_recovery(evidence: Evidence) -> Judgement[Failure]:
    """Allow errors until Kubernetes has noticed a loss or the fault is healed, and require them to end then."""
    sent = [each for each in evidence.list_sent() if each.name not in evidence.excused]
    since_s, outage = evidence.noticed_s or evidence.healed_s, evidence.outage
    if evidence.has_recovered:
        event = "Kubernetes noticed" if evidence.noticed_s else outage.ending or "it returned"
        return Judgement(covered=[_describe_errors(sent, since_s, event)])
    returned = outage.ending or f"{evidence.subject or outage.name} had returned"
    event = "Kubernetes had noticed" if evidence.noticed_s else returned
    after = [each for each in sent if each.sent_s > since_s]
    last_s = max((each.sent_s for each in after), default=since_s)
    # Earlier errors may have ended in time, while only a pod's readiness is missing.
    if not (failed := [each for each in list_failed(after) if each.sent_s > last_s - 2 * MAX_QUIET_S]):
        return Judgement()
    recent = [each for each in after if each.sent_s >= failed[0].sent_s]
    text = f"{last_s - since_s:.0f} s after {event}, still {describe_losses(failed, recent)}"
    pods = sorted({each.pod for each in failed if each.pod})
    return Judgement([Failure(Symptom.LASTING_ERRORS, text, failed, pods, is_lasting=True)])


def explain_lost_data(evidence: Evidence) -> str | None:
    """Say that a dependency has lost its data, if its clients have reconnected and the application still fails."""
    own = (each for each in evidence.dependencies if each.workload == evidence.subject)
    dependency = evidence.dependency or next(own, None)
    if not (evidence.trouble and evidence.data_at_risk and dependency):
        return None
    starts = (at_s for each in evidence.pods if each.workload == dependency.workload for at_s, _ in each.starts)
    back_s = max([evidence.fault_s, *starts]) - 1.0  # A container's start has a resolution of one second.
    users = [each for each in evidence.pods if each.workload in dependency.users and not each.deleted_s]
    servers = [each for each in users if each.workload not in evidence.workers]
    clients = [facts for each in servers or users for facts in evidence.facts.get(each.name, [])[-1:]]
    have_reconnected = (
        any(
            one.outcome == "connected" and one.port in dependency.ports and one.last_s > back_s
            for one in each.connections
        )
        for each in clients
    )
    if not clients or not all(have_reconnected):
        return None
    loss = f"{dependency.name} has lost its data: {evidence.data_at_risk}"
    return f"the application reconnected but still fails, probably because {loss}"


def _describe_errors(sent: Sequence[Request], since_s: float, event: str) -> str:
    if not (failed := list_failed(sent)):
        return f"none of {len(sent)} requests failed" if sent else "requests succeeded again afterwards"
    after_s = failed[-1].sent_s - since_s
    last = f"none after {event}" if after_s < 0.05 else f"the last {after_s:.1f} s after {event}"
    return f"{len(failed)} of {len(sent)} requests failed, {last}"
