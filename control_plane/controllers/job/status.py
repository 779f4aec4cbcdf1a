"""The pure state of one Job sync: the pod counts, whether and why the Job ends, and the status to write.

Every pod keeps a tracking finalizer until it is counted. First a finished pod's UID is written to
status.uncountedTerminatedPods, then its finalizer is removed, and then the UID is moved into the counters. Each pod
is therefore counted exactly once, even if the controller stops between steps. An indexed Job records successes in
completedIndexes instead. Upstream: `pkg/controller/job/job_controller.go` (KEP-2307).
"""

from __future__ import annotations

from collections.abc import Container, Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.controllers.common import pod_status
from argosy.control_plane.controllers.job import pods as job_pods
from argosy.control_plane.controllers.job import policy as job_policy
from argosy.objects import conditions, intervals, meta
from argosy.objects.intervals import Intervals
from argosy.objects.times import parse_rfc3339, rfc3339
from argosy.objects.types import JsonObject

MAX_UNCOUNTED: Final = 500
"""The maximum number of pods counted in one step, which keeps their UIDs in the status below 20 KB."""


@dataclass(frozen=True)
class JobEnd:
    """A condition that ends the Job."""

    type: str
    """The condition type: FailureTarget or SuccessCriteriaMet, or Failed if the Job already has FailureTarget.
    The first two are set before the pods' finalizers are removed.
    """
    reason: str
    message: str

    @property
    def success(self) -> bool:
        return self.type == "SuccessCriteriaMet"

    @property
    def final(self) -> str:
        return "Complete" if self.success else "Failed"


COMPLETED: Final = JobEnd("SuccessCriteriaMet", "CompletionsReached", "Reached expected number of succeeded pods")


@dataclass
class JobSync:
    """The state of one sync of a Job. `status` is a private copy, which the sync modifies."""

    job: JsonObject
    pods: Sequence[JsonObject]
    released: Container[str]
    """The UIDs of pods whose finalizer has been removed, although the cache may still show it."""
    status: JsonObject = field(init=False)
    active: list[JsonObject] = field(init=False)
    new_succeeded: list[JsonObject] = field(init=False)
    new_failed: list[JsonObject] = field(init=False)
    succeeded: int = field(init=False)
    failed: int = field(init=False)
    completed: Intervals = intervals.EMPTY
    failed_indexes: Intervals = intervals.EMPTY
    last_failed: dict[int, JsonObject] = field(default_factory=dict)
    """With backoffLimitPerIndex, the latest pod of each unfinished index. It carries the index's failure count."""

    def __post_init__(self) -> None:
        self.status = {**meta.status(self.job), "conditions": list(meta.status(self.job).get("conditions") or ())}
        noted = self.status.get("uncountedTerminatedPods") or {}
        self.status["uncountedTerminatedPods"] = {
            "succeeded": list(noted.get("succeeded") or ()),
            "failed": list(noted.get("failed") or ()),
        }
        self.active = [pod for pod in self.pods if pod_status.is_active(pod)]
        uncounted = self.uncounted_pods
        done = set(uncounted["succeeded"]) | set(uncounted["failed"])
        fresh = [
            pod
            for pod in self.pods
            if self.is_tracked(pod) and meta.uid(pod) not in done and job_pods.has_place(self.job, pod)
        ]
        self.new_succeeded = [pod for pod in fresh if pod_status.phase(pod) == "Succeeded"]
        self.new_failed = [pod for pod in fresh if job_pods.is_failed(self.job, pod)]
        counted = sum(job_policy.judge(self.job, pod).counts for pod in self.new_failed)
        self.succeeded = self._count("succeeded") + len(self.new_succeeded) + len(uncounted["succeeded"])
        self.failed = self._count("failed") + counted + len(uncounted["failed"])
        if self.indexed:
            self._count_indexes()

    def _count_indexes(self) -> None:
        before = intervals.parse(self.status.get("completedIndexes") or "", self.completions or 0)
        self.completed = intervals.with_indexes(before, _indexes(self.new_succeeded))
        self.succeeded = intervals.total(self.completed)
        if not self.per_index:
            return
        tracked = [pod for pod in self.pods if self.is_tracked(pod) and job_pods.has_place(self.job, pod)]
        before = intervals.parse(self.status.get("failedIndexes") or "", self.completions or 0)
        failed = [pod for pod in tracked if job_policy.index_failed(self.job, pod)]
        # An index that has succeeded in the meantime stays succeeded.
        self.failed_indexes = intervals.with_indexes(
            before, [index for index in _indexes(failed) if not intervals.has(self.completed, index)]
        )
        for pod in tracked:
            index = job_pods.completion_index(pod)
            if index is None or intervals.has(self.completed, index) or intervals.has(self.failed_indexes, index):
                continue
            last = self.last_failed.get(index)
            if last is None or _newer(pod, last):
                self.last_failed[index] = pod

    def _count(self, name: str) -> int:
        return int(self.status.get(name) or 0)

    @property
    def indexed(self) -> bool:
        return job_pods.is_indexed(self.job)

    @property
    def per_index(self) -> bool:
        return self.indexed and meta.spec(self.job).get("backoffLimitPerIndex") is not None

    @property
    def completions(self) -> int | None:
        value = meta.spec(self.job).get("completions")
        return None if value is None else int(value)

    @property
    def uncounted_pods(self) -> JsonObject:
        noted: JsonObject = self.status["uncountedTerminatedPods"]
        return noted

    def is_tracked(self, pod: JsonObject) -> bool:
        return job_pods.is_tracked(pod) and meta.uid(pod) not in self.released

    # Deciding whether the Job ends.

    def end(self, now: float) -> JobEnd | None:
        """Return the condition that ends the Job now, or None if it continues."""
        return self._end_so_far() or self._limits(now) or self._index_end()

    def _end_so_far(self) -> JobEnd | None:
        met = conditions.get({"status": self.status}, "SuccessCriteriaMet")
        if met is not None and met.get("status") == "True":
            return JobEnd("SuccessCriteriaMet", met.get("reason", ""), met.get("message", ""))
        target = conditions.get({"status": self.status}, "FailureTarget")
        if target is not None and target.get("status") == "True":
            return JobEnd("Failed", target.get("reason", ""), target.get("message", ""))
        for pod in self.pods if meta.spec(self.job).get("podFailurePolicy") is not None else ():
            if job_pods.is_failed(self.job, pod):
                message = job_policy.judge(self.job, pod).fails_job
                if message:
                    return JobEnd("FailureTarget", "PodFailurePolicy", message)
        return None

    def _limits(self, now: float) -> JobEnd | None:
        limit = int(meta.spec(self.job).get("backoffLimit", 6))
        restarted = -1
        if ((meta.spec(self.job).get("template") or {}).get("spec") or {}).get("restartPolicy") == "OnFailure":
            restarted = job_pods.restarts(self.pods)
        if self.failed > limit or restarted >= max(1, limit):
            return JobEnd("FailureTarget", "BackoffLimitExceeded", "Job has reached the specified backoff limit")
        left_s = self.deadline_in(now)
        if left_s is not None and left_s <= 0:
            return JobEnd("FailureTarget", "DeadlineExceeded", "Job was active longer than specified deadline")
        return None

    def deadline_in(self, now: float) -> float | None:
        """Return the seconds until activeDeadlineSeconds is exceeded, or None if no deadline is running."""
        allowed_s = meta.spec(self.job).get("activeDeadlineSeconds")
        if allowed_s is None or not self.status.get("startTime") or job_pods.is_suspended(self.job):
            return None
        return parse_rfc3339(self.status["startTime"]) + float(allowed_s) - now

    def _index_end(self) -> JobEnd | None:
        if not self.indexed:
            return None
        failed, most = intervals.total(self.failed_indexes), meta.spec(self.job).get("maxFailedIndexes")
        if self.per_index and most is not None and failed > int(most):
            message = "Job has exceeded the specified maximal number of failed indexes"
            return JobEnd("FailureTarget", "MaxFailedIndexesExceeded", message)
        if failed and failed + self.succeeded >= (self.completions or 0):
            return JobEnd("FailureTarget", "FailedIndexes", "Job has failed indexes")
        message = job_policy.success(self.job, self.completed)
        return JobEnd("SuccessCriteriaMet", "SuccessPolicy", message) if message else None

    def is_complete(self, active: int) -> bool:
        """Return whether no pod is active and spec.completions is reached. A work queue Job needs one success."""
        if active:
            return False
        return self.succeeded > 0 if self.completions is None else self.succeeded >= self.completions

    def target_active(self) -> int:
        """Return how many pods should be active."""
        parallelism = int(meta.spec(self.job).get("parallelism", 1))
        if self.completions is None:
            return len(self.active) if self.succeeded else parallelism
        return max(0, min(parallelism, self.completions - self.succeeded))

    def pending_indexes(self, count: int) -> list[int]:
        """Return up to `count` of the lowest indexes that are neither finished nor running."""
        busy = list(self.active)
        if job_pods.waits_for_failure(self.job):
            busy += [pod for pod in self.pods if pod_status.is_terminating(pod)]
        excluded = intervals.with_indexes(
            intervals.union(self.completed, self.failed_indexes),
            _indexes([pod for pod in busy if job_pods.has_place(self.job, pod)]),
        )
        return intervals.first_missing(excluded, count, self.completions or 0)

    # Counting finished pods.

    def note_finished(self, end: JobEnd | None) -> tuple[list[JsonObject], bool]:
        """Record finished pods in the status, up to MAX_UNCOUNTED.

        Return the pods whose finalizer can be removed once the status is written, and whether the limit was reached.
        """
        pods = sorted(self.pods, key=lambda pod: job_pods.completion_index(pod) or 0) if self.indexed else self.pods
        noted, doomed, fresh = self.uncounted_pods, [], []
        counted = {"succeeded": set(noted["succeeded"]), "failed": set(noted["failed"])}
        before = intervals.parse(self.status.get("completedIndexes") or "", self.completions or 0)
        full = False
        for pod in pods:
            uid, failed = meta.uid(pod), job_pods.is_failed(self.job, pod)
            if not self.is_tracked(pod) or not self._may_go(pod, failed, end):
                continue
            doomed.append(pod)
            if pod_status.phase(pod) == "Succeeded" and uid not in counted["failed"]:
                index = job_pods.completion_index(pod)
                if not self.indexed:
                    if uid not in counted["succeeded"]:
                        noted["succeeded"].append(uid)
                elif index is not None and job_pods.has_place(self.job, pod) and not intervals.has(before, index):
                    fresh.append(index)
            elif (failed or (end is not None and not end.success)) and self._counts(pod, counted["failed"]):
                noted["failed"].append(uid)
            if len(fresh) + len(noted["succeeded"]) + len(noted["failed"]) >= MAX_UNCOUNTED:
                full = True
                break
        if self.indexed:
            done = intervals.with_indexes(before, fresh)
            self.status["succeeded"] = intervals.total(done)
            self.status["completedIndexes"] = intervals.text(done)
            if self.per_index:
                self.status["failedIndexes"] = intervals.text(self.failed_indexes)
        return doomed, full

    def _counts(self, pod: JsonObject, counted: Container[str]) -> bool:
        return (
            meta.uid(pod) not in counted
            and job_pods.has_place(self.job, pod)
            and job_policy.judge(self.job, pod).counts
        )

    def _may_go(self, pod: JsonObject, failed: bool, end: JobEnd | None) -> bool:
        if meta.is_deleting(self.job) or end is not None or pod_status.phase(pod) == "Succeeded":
            return True
        if not failed:
            return False
        index = job_pods.completion_index(pod)
        # Keep an index's last failed pod until its replacement has taken over the failure count.
        return index is None or self.last_failed.get(index) is not pod

    def count_released(self, tracked: Container[str]) -> None:
        """Move UIDs from uncountedTerminatedPods to the counters, except those still `tracked` by a finalizer."""
        for name in ("succeeded", "failed"):
            left = [uid for uid in self.uncounted_pods[name] if uid in tracked]
            gone = len(self.uncounted_pods[name]) - len(left)
            if gone:
                self.status[name] = self._count(name) + gone
                self.uncounted_pods[name] = left

    # Conditions

    def set_condition(self, type_: str, value: bool, reason: str, message: str, now: float) -> bool:
        """Set a condition and return whether it changed. A missing condition is not added as False."""
        old = conditions.get({"status": self.status}, type_)
        new = conditions.make(type_, value, rfc3339(now), reason, message)
        if conditions.same(old, new) or (old is None and not value):
            return False
        new["lastProbeTime"] = new["lastTransitionTime"]
        self.status["conditions"] = [*conditions.without(self.status["conditions"], type_), new]
        return True

    def announce(self, end: JobEnd, now: float) -> None:
        """Set the interim condition (FailureTarget or SuccessCriteriaMet) before any finalizer is removed."""
        if end.type != "Failed":
            self.set_condition(end.type, True, end.reason, end.message, now)

    def finish(self, end: JobEnd, now: float) -> bool:
        """Set Complete or Failed once no pod is terminating or uncounted. Return whether it was set."""
        if self.uncounted_pods["succeeded"] or self.uncounted_pods["failed"] or self._count("terminating"):
            return False
        self.set_condition(end.final, True, end.reason, end.message, now)
        if end.success:
            self.status["completionTime"] = rfc3339(now)
        return True


def _indexes(pods: Sequence[JsonObject]) -> list[int]:
    return [index for pod in pods if (index := job_pods.completion_index(pod)) is not None]


def _newer(pod: JsonObject, last: JsonObject) -> bool:
    before, after = job_pods.all_failures(last), job_pods.all_failures(pod)
    return after > before or (after == before and job_pods.finished_at(pod) >= job_pods.finished_at(last))


def as_go_writes(status: JsonObject) -> JsonObject:
    """Return the status as Go serializes it: without zero counts (except `ready`, `terminating`) or empty lists."""
    result = {name: value for name, value in status.items() if value not in (0, "", [])}
    for name in ("ready", "terminating"):
        result[name] = int(status.get(name) or 0)
    if "failedIndexes" in status:
        result["failedIndexes"] = status["failedIndexes"]
    noted = status.get("uncountedTerminatedPods") or {}
    result["uncountedTerminatedPods"] = {name: uids for name, uids in noted.items() if uids}
    return result
