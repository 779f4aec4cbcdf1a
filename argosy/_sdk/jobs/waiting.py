"""Decides from the whole state of an unfinished Job whether it runs, and what it waits for. Does no I/O.

Kubernetes retries most things forever and never fails a Job for them. So every state in which no program runs is a
wait with a reason, and `limits.py` gives each wait a deadline. A state that no rule knows is a wait too.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Final

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.jobs import disruptions, failures, roles
from argosy._sdk.jobs.failures import Cause, Failure
from argosy._sdk.jobs.results import Disruption
from argosy._sdk.pod_logs import containers
from argosy._sdk.watch import is_finished

ERROR_REASONS: Final = (
    *("ErrImagePull", "ImagePullBackOff", "ImageInspectError", "RegistryUnavailable", "SignatureValidationFailed"),
    *("CreateContainerConfigError", "CreateContainerError"),
)
FIRST_BACKOFF_S: Final = 10.0
MAX_JOB_BACKOFF_S: Final = 600.0
MAX_RESTART_BACKOFF_S: Final = 300.0
SIDECAR_SETTLE_S: Final = 2.0
"""How long a Job whose main containers have exited may take to finish by itself."""
TERMINATION_SETTLE_S: Final = 10.0
_JOB_CONTROLLER: Final = "kubernetes.io/job-controller"


class WaitKind(Enum):
    """What a wait is like, which decides its limit."""

    QUEUED = auto()
    """It waits for its turn, and the time does not count while another pod of the Job runs."""
    STARTING = auto()
    """Events may show that it is an error."""
    FAILING = auto()
    STALLED = auto()
    """It has started, and cannot go on. The time does not count while another pod runs."""


@dataclass(frozen=True)
class Outcome:
    """The end of a run, which is a success if it has no failure."""

    failure: Failure | None


@dataclass(frozen=True)
class Wait:
    """Why a pod, or a Job without active pods, is not running."""

    subject: JsonObject
    kind: WaitKind
    cause: Cause
    allowance_s: float = 0.0
    """How long Kubernetes waits here on purpose, as in a backoff. Limits begin after that."""
    outcome: Outcome | None = None
    """The result that is already certain, and that the run takes once the allowance has passed."""


@dataclass(frozen=True)
class Standing:
    """The state of an unfinished Job. It runs, or has a wait, or both."""

    is_running: bool
    waits: list[Wait]


def assess(
    job: JsonObject, pods: Sequence[JsonObject], main_container: str, copying: Mapping[str, str | None]
) -> Standing:
    """Return the state of an unfinished Job.

    `copying` has the UIDs of the pods whose files are on their way, each with the error that blocks them, if any.
    """
    active = [pod for pod in pods if not is_finished(pod) and not meta.is_deleting(pod)]
    if not active:
        is_elsewhere = meta.spec(job).get("managedBy", _JOB_CONTROLLER) != _JOB_CONTROLLER
        if is_elsewhere and meta.status(job).get("active"):
            return Standing(True, [])
        return Standing(False, [_assess_without_pods(job, pods, is_elsewhere=is_elsewhere)])
    found = [_assess_pod(pod, main_container, copying) for pod in active]
    waits = [wait for wait in found if wait is not None]
    if main_container and (outcome := _find_main_outcome(job, pods, active, main_container, copying)):
        waits = [replace(wait, outcome=outcome, allowance_s=SIDECAR_SETTLE_S) for wait in waits[:1]] + waits[1:]
    return Standing(len(waits) < len(active), waits)


def _assess_without_pods(job: JsonObject, pods: Sequence[JsonObject], *, is_elsewhere: bool) -> Wait:
    leaving = [pod for pod in pods if not is_finished(pod)]
    grace_s = max(map(_grace_period_s, leaving), default=0.0)
    name = meta.name(leaving[0]) if leaving else ""
    failure = failures.find_job_failure(job, "FailureTarget")
    if failure is not None or conditions.is_true(job, "SuccessCriteriaMet"):
        # The final condition waits for all pods to stop, which one on a lost node never does.
        cause = Cause(name, "", "Terminating", "the Job has ended, and its pods have yet to stop")
        return Wait(job, WaitKind.STALLED, cause, grace_s + TERMINATION_SETTLE_S, Outcome(failure))
    if meta.spec(job).get("suspend"):
        return Wait(job, WaitKind.QUEUED, Cause("", "", "Suspended", "spec.suspend is true"), grace_s)
    if is_elsewhere:
        message = f"its controller {meta.spec(job)['managedBy']} reports no active pod"
        return Wait(job, WaitKind.QUEUED, Cause("", "", "ManagedElsewhere", message))
    seen_count = sum(meta.status(pod).get("phase") != "Succeeded" for pod in pods)
    failed_count = max(meta.status(job).get("failed", 0), seen_count)
    backoff_s = min(FIRST_BACKOFF_S * 2 ** min(failed_count - 1, 10), MAX_JOB_BACKOFF_S) if failed_count else 0.0
    if leaving:
        cause = Cause(name, "", "Terminating", "the pod has yet to stop")
        if disruptions.is_node_lost(leaving[0]):
            cause = _describe_lost_node(leaving[0])
    elif failed_count:
        cause = Cause("", "", "BackOff", "the Job controller delays the next attempt")
    else:
        cause = Cause("", "", "Pending", "the Job controller has not created a pod")
    return Wait(job, WaitKind.STARTING, cause, grace_s + backoff_s)


def _assess_pod(pod: JsonObject, main_container: str, copying: Mapping[str, str | None]) -> Wait | None:
    """Return what an active pod waits for, or None if it runs."""
    name, spec = meta.name(pod), meta.spec(pod)
    if gates := spec.get("schedulingGates"):
        return Wait(
            pod, WaitKind.QUEUED, Cause(name, "", "SchedulingGated", ", ".join(each["name"] for each in gates))
        )
    if not spec.get("nodeName"):
        scheduled = conditions.get(pod, "PodScheduled") or {}
        cause = Cause(name, "", scheduled.get("reason", "Pending"), scheduled.get("message", ""))
        return Wait(pod, WaitKind.QUEUED, cause)
    if disruptions.is_node_lost(pod):
        return Wait(pod, WaitKind.STALLED, _describe_lost_node(pod))
    if status := containers.find_waiting_for(pod, ERROR_REASONS):
        return Wait(pod, WaitKind.FAILING, describe_waiting(pod, status))
    programs = roles.list_programs(pod, main_container)
    if problem := copying.get(meta.uid(pod)):
        return Wait(pod, WaitKind.STALLED, Cause(name, "", "TransferBlocked", problem))
    if meta.uid(pod) in copying or any("running" in roles.find_state(pod, each) for each in programs):
        return None
    if roles.has_main_ended(pod, main_container):
        running = [each["name"] for each in containers.list_statuses(pod) if "running" in (each.get("state") or {})]
        message = f"its work is done, but {', '.join(running) or 'the pod'} has not stopped"
        return Wait(pod, WaitKind.STALLED, Cause(name, "", "Finishing", message), _grace_period_s(pod))
    for each in programs:
        status = containers.find_status(pod, each)
        if containers.list_runs(status) and not containers.has_ended(pod, each):
            cause = Cause(name, each, "CrashLoopBackOff", containers.find_waiting(status).get("message", ""))
            return Wait(pod, WaitKind.STALLED, cause, MAX_RESTART_BACKOFF_S)
    return _assess_sidecars(pod) or Wait(pod, WaitKind.STARTING, Cause(name, "", "ContainerCreating"))


def _assess_sidecars(pod: JsonObject) -> Wait | None:
    """Return the wait for a sidecar that runs or has run, but has not started, as the later containers need it to."""
    for each in roles.list_sidecars(pod):
        status = containers.find_status(pod, each)
        if status.get("started") or not (runs := list(containers.list_runs(status).values())):
            continue
        crash = next((run.state for run in reversed(runs) if run.is_over), {})
        message = "this sidecar has not started, so the containers after it cannot"
        cause = Cause(meta.name(pod), each, "SidecarNotStarted", message, crash.get("exitCode"))
        return Wait(pod, WaitKind.FAILING if crash else WaitKind.STARTING, cause)
    return None


def _find_main_outcome(
    job: JsonObject, pods: Sequence[JsonObject], active: Sequence[JsonObject], main: str, copying: Collection[str]
) -> Outcome | None:
    """Return the result that the main containers have decided, while other containers keep their pods running."""
    ended = [pod for pod in active if roles.has_main_ended(pod, main) and meta.uid(pod) not in copying]
    for pod in ended:
        # Kubernetes cannot retry a pod that a plain sidecar, which a webhook must have added, keeps running.
        is_held = any("running" in roles.find_state(pod, each) for each in roles.list_main(pod, ""))
        if is_held and not roles.has_succeeded(pod, main):
            return Outcome(Failure("MainContainerFailed", "has failed", failures.find_cause(job, [pod], main)))
    if len(ended) < len(active) or not all(roles.has_succeeded(pod, main) for pod in ended):
        return None
    done = [pod for pod in pods if roles.has_succeeded(pod, main)]
    count = len({meta.uid(pod) if (index := roles.find_index(pod)) is None else index for pod in done})
    return Outcome(None) if count >= (meta.spec(job).get("completions") or 1) else None


def describe_waiting(pod: JsonObject, status: JsonObject) -> Cause:
    """Return the cause that a waiting container's status gives."""
    waiting = containers.find_waiting(status)
    return Cause(meta.name(pod), status["name"], waiting["reason"], waiting.get("message", ""))


def _describe_lost_node(pod: JsonObject) -> Cause:
    message = f"node {meta.spec(pod).get('nodeName')} has stopped responding"
    return Cause(meta.name(pod), "", Disruption.NODE_LOST.value, message, disruption=Disruption.NODE_LOST)


def _grace_period_s(pod: JsonObject) -> float:
    return float(meta.spec(pod).get("terminationGracePeriodSeconds", 30))
