"""Finds the pod and container that a Job's failure comes from, and words the error. Does no I/O."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from argosy._kube.objects import conditions, errors, intervals, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.jobs import disruptions, roles
from argosy._sdk.jobs.results import Disruption, JobFailed, JobResult
from argosy._sdk.pod_logs import containers

MAX_QUOTED_CHARS: Final = 500
_PHRASES: Final = {
    Disruption.EVICTED: "was evicted",
    Disruption.PREEMPTED: "was preempted",
    Disruption.NODE_LOST: "has lost its node",
    Disruption.REJECTED: "was rejected by its node",
    Disruption.DELETED: "was deleted",
}


@dataclass(frozen=True)
class Cause:
    """What went wrong with one pod or container, or what it waits for. All fields may be empty."""

    pod: str = ""
    container: str = ""
    reason: str = ""
    message: str = ""
    exit_code: int | None = None
    disruption: Disruption | None = None

    def __str__(self) -> str:
        message = errors.shorten(self.message.strip(), MAX_QUOTED_CHARS)
        if self.disruption is not None:
            return ": ".join(filter(None, (f"pod {self.pod} {_PHRASES[self.disruption]}", message)))
        places = [f"container {self.container}" if self.container else "", f"pod {self.pod}" if self.pod else ""]
        place = " of ".join(filter(None, places))
        if self.exit_code is not None:
            place += f" exited with code {self.exit_code}"
        return ": ".join(filter(None, (place, self.reason, message)))


@dataclass(frozen=True)
class Failure:
    """Why a Job has not completed. Without a `cause`, that is looked up once its pods have stopped."""

    reason: str
    summary: str
    cause: Cause | None = None


class _Rank(NamedTuple):
    """How likely a failure is to be the Job's cause. Earlier fields count more."""

    is_named_by_job: bool
    is_not_made_good: bool
    is_not_from_jobs_end: bool
    pod_order: int
    is_in_program: bool
    finished_at: str


def find_job_failure(job: JsonObject, type_: str = "Failed") -> Failure | None:
    """Return the failure that a condition of a Job reports."""
    failed = conditions.get(job, type_) or {}
    if failed.get("status") != "True":
        return None
    return Failure(failed.get("reason") or "Failed", f"has failed with {failed.get('reason') or 'no reason'}")


def find_cause(job: JsonObject, pods: Sequence[JsonObject], main_container: str) -> Cause:
    """Return the failure that has ended a Job, given its pods with the oldest first."""
    failed = conditions.get(job, "Failed") or conditions.get(job, "FailureTarget") or {}
    succeeded = {roles.find_index(pod) for pod in pods if roles.has_succeeded(pod, main_container)} - {None}
    # The controller deletes the pods that still run when a Job fails. It has none if the only one's failure did that.
    is_serial = meta.spec(job).get("parallelism", 1) <= 1 and failed.get("reason") == "BackoffLimitExceeded"
    ranked = []
    for order, pod in enumerate(pods):
        index = roles.find_index(pod)
        # Only the condition's message says which pod has matched a rule of the pod failure policy.
        is_named = failed.get("reason") == "PodFailurePolicy" and meta.key(pod) in failed.get("message", "").split()
        is_named |= _has_index(job, "failedIndexes", index)
        is_made_good = index in succeeded or _has_index(job, "completedIndexes", index)
        for cause, ended in _list_causes(pod, main_container):
            is_from_end = cause.disruption is None and disruptions.was_killed_by_deletion(pod, ended)
            if is_from_end and is_serial and meta.spec(pod).get("restartPolicy") == "Never":
                is_from_end, cause = False, _blame(cause, Disruption.DELETED, "")
            is_in_program = cause.container in roles.list_programs(pod, main_container)
            rank = _Rank(
                is_named, not is_made_good, not is_from_end, order, is_in_program, ended.get("finishedAt") or ""
            )
            ranked.append((rank, cause))
    return max(ranked, key=lambda found: found[0], default=((), Cause()))[1]


def _has_index(job: JsonObject, field: str, index: int | None) -> bool:
    """Return whether a set of indexes in a Job's status, such as `0-2,5`, has an index."""
    indexes = intervals.parse(meta.status(job).get(field) or "", meta.spec(job).get("completions") or 0)
    return index is not None and intervals.has_index(indexes, index)


def _list_causes(pod: JsonObject, main_container: str) -> Iterator[tuple[Cause, JsonObject]]:
    """Yield the failures of a pod, each with the state in which its container has ended."""
    status = meta.status(pod)
    pod_reason, pod_message = status.get("reason", ""), status.get("message", "")
    if roles.has_succeeded(pod, main_container):
        return
    found: list[tuple[Cause, JsonObject]] = []
    for each in containers.list_statuses(pod):
        # The Job deletes a pod that restarts too often, which kills its current run. So the earlier one counts.
        states = [run.state for run in containers.list_runs(each).values()]
        states.append((each.get("state") or {}).get("terminated") or {})
        ended = next((state for state in states if state.get("exitCode")), None)
        if ended is not None:
            reason, message = pod_reason or ended.get("reason", ""), pod_message or ended.get("message", "")
            found.append((Cause(meta.name(pod), each["name"], reason, message, ended["exitCode"]), ended))
    is_over = status.get("phase") == "Failed" or meta.is_deleting(pod) or disruptions.is_node_lost(pod)
    if is_over and not found:
        found.append((Cause(meta.name(pod), "", pod_reason, pod_message), {}))
    for cause, ended in found:
        disruption = disruptions.find_disruption(pod, ended)
        yield cause if disruption is None else _blame(cause, *disruption), ended


def _blame(cause: Cause, disruption: Disruption, message: str) -> Cause:
    return replace(cause, reason=disruption.value, message=message, disruption=disruption)


def build_error(failure: Failure, cause: Cause, result: JobResult) -> JobFailed:
    """Return the error for a Job that has not completed."""
    summary = "; ".join(filter(None, (f"Job {meta.key(result.job)} {failure.summary}", str(cause))))
    quoted = [f"  {errors.shorten(line.text, MAX_QUOTED_CHARS)}" for line in result.log_tail]
    error = JobFailed("\n".join([summary, *(["Its log ends with:", *quoted] if quoted else [])]))
    error.reason, error.result = failure.reason, result
    error.pod, error.container = cause.pod, cause.container
    error.pod_reason, error.exit_code, error.disruption = cause.reason, cause.exit_code, cause.disruption
    return error
