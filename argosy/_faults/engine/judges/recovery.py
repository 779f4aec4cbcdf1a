"""Says whether errors have ended once their reason had gone, after a loss as well as after an outage."""

from collections.abc import Sequence

from argosy._faults.engine.evidence import Dependency, Evidence, Failure, Request
from argosy._faults.engine.judges.judgement import Judgement
from argosy._faults.engine.judges.requests import list_failed


def describe_recovery(evidence: Evidence) -> Judgement[Failure]:
    """Say how many requests failed, and when the errors ended."""
    sent = [each for each in evidence.list_sent() if each.name not in evidence.excused]
    event = "Kubernetes noticed" if evidence.noticed_s else evidence.outage.ending or "it returned"
    return Judgement(covered=[_describe_errors(sent, evidence.noticed_s or evidence.healed_s, event)])


def find_lost_data(evidence: Evidence) -> Dependency | None:
    """Return the dependency that has lost its data, if its clients have reconnected and still fail."""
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
    return dependency if clients and all(have_reconnected) else None


def _describe_errors(sent: Sequence[Request], since_s: float, event: str) -> str:
    if not (failed := list_failed(sent)):
        return f"none of {len(sent)} requests failed" if sent else "requests succeeded again afterwards"
    after_s = failed[-1].sent_s - since_s
    last = f"none after {event}" if after_s < 0.05 else f"the last {after_s:.1f} s after {event}"
    return f"{len(failed)} of {len(sent)} requests failed, {last}"
