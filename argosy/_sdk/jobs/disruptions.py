"""Tells a pod that the cluster has ended from one whose program has failed. Does no I/O.

Upstream: the reasons of the condition DisruptionTarget in k8s.io/api `core/v1/types.go`.
"""

from typing import Final

from argosy._kube.objects import conditions, meta, times
from argosy._kube.objects.types import JsonObject
from argosy._sdk.jobs.results import Disruption
from argosy._sdk.pod_logs import containers
from argosy._sdk.watch import is_finished

_BY_POD_REASON: Final = {
    "Preempting": Disruption.PREEMPTED,
    **dict.fromkeys(("NodeLost", "NodeShutdown", "Terminated"), Disruption.NODE_LOST),
    **dict.fromkeys(
        ("NodeAffinity", "NodePorts", "UnexpectedAdmissionError", "TopologyAffinityError"), Disruption.REJECTED
    ),
}
_BY_CONDITION_REASON: Final = {"PreemptionByScheduler": Disruption.PREEMPTED, "DeletionByPodGC": Disruption.NODE_LOST}
_LOST_CONTAINER_REASONS: Final = ("Unknown", "ContainerStatusUnknown")
"""What the runtime and the kubelet report for a container that a restart of the node has ended."""


def is_node_lost(pod: JsonObject) -> bool:
    """Return whether the node controller has given up on a pod's node.

    It then clears only the condition Ready, whereas a kubelet keeps that in step with ContainersReady. A pod that was
    not ready before shows nothing, and is evicted five minutes later.
    """
    ready = conditions.get(pod, "Ready") or {}
    if ready.get("reason") == "NodeNotReady" or meta.status(pod).get("phase") == "Unknown":
        return True
    is_contradicted = ready.get("status") == "False" and conditions.is_true(pod, "ContainersReady")
    return is_contradicted and not meta.spec(pod).get("readinessGates")


def find_disruption(pod: JsonObject, ended: JsonObject) -> tuple[Disruption, str] | None:
    """Return how the cluster has ended a pod, with a message. `ended` is the state of a failed container, if any."""
    status, target = meta.status(pod), conditions.get(pod, "DisruptionTarget") or {}
    reason, message = status.get("reason", ""), status.get("message", "")
    if reason in _BY_POD_REASON or reason.startswith("OutOf"):
        return _BY_POD_REASON.get(reason, Disruption.REJECTED), message
    is_lost = ended.get("reason") in _LOST_CONTAINER_REASONS
    # The kubelet sets its condition only together with the final status, when the containers have long stopped.
    is_in_time = is_lost or target.get("reason") == "TerminationByKubelet"
    if target.get("status") == "True" and (
        is_in_time or not _has_ended_before(ended, target.get("lastTransitionTime"))
    ):
        # A pod that was not ready shows no loss of its node. But only a lost node's kubelet fails to stop it.
        is_stuck = target.get("reason") == "DeletionByTaintManager" and not is_finished(pod)
        default = Disruption.NODE_LOST if is_stuck or is_node_lost(pod) else Disruption.EVICTED
        return _BY_CONDITION_REASON.get(target.get("reason", ""), default), target.get("message", "")
    if reason == "Evicted" and not any(map(containers.list_runs, containers.list_statuses(pod))):
        return Disruption.REJECTED, message  # A pod that had run has exceeded its own storage limit.
    if is_node_lost(pod) and not ended:
        return Disruption.NODE_LOST, f"node {meta.spec(pod).get('nodeName')} has stopped responding"
    if is_lost and not reason and not meta.is_deleting(pod):
        return Disruption.NODE_LOST, f"node {meta.spec(pod).get('nodeName')} has lost the container"
    return None


def was_killed_by_deletion(pod: JsonObject, ended: JsonObject) -> bool:
    """Return whether a pod was deleted before its container, whose state is `ended`, had failed."""
    metadata = meta.metadata(pod)
    if not meta.is_deleting(pod):
        return False
    began_s = times.parse_rfc3339(metadata["deletionTimestamp"]) - (metadata.get("deletionGracePeriodSeconds") or 0)
    return not _has_ended_before(ended, times.rfc3339(began_s))


def _has_ended_before(ended: JsonObject, moment: str | None) -> bool:
    return bool(moment and ended.get("finishedAt") and ended["finishedAt"] < moment)
