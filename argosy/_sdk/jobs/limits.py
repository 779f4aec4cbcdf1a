"""Gives each wait of a Job a deadline, and reports the waits to the caller.

Few causes are certain: a missing Secret may be about to be created, and an unschedulable pod may be waiting for its
turn or for a new node. So the others get a time limit.
"""

import math
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.jobs import roles, waiting
from argosy._sdk.jobs.failures import Cause, Failure
from argosy._sdk.jobs.results import JobWait
from argosy._sdk.jobs.waiting import Outcome, Standing, Wait, WaitKind
from argosy._sdk.pod_logs import containers

INTERVAL_S: Final = 1.0
"""How often `WaitMonitor.check` should be called. A shorter wait is not reported."""
MAX_EXPLAIN_INTERVAL_S: Final = 30.0
"""How often a long wait's Events are read. Many pods wait only because the cluster is overloaded."""
MAX_START_ERRORS: Final = 2
"""The runtime's first failure to start a program may be an accident."""
IDLE_FACTOR: Final = 2
"""A Job may go from one wait to another for this many times `pending_timeout_s`."""

type Report = Callable[[JobWait], Awaitable[None]]


@dataclass(frozen=True)
class Limits:
    """How long a Job may wait, and how long with an error. None means forever."""

    pending_timeout_s: float | None
    start_error_timeout_s: float | None

    def __post_init__(self) -> None:
        for name, value in vars(self).items():
            if value is not None and not value >= 0:
                raise errors.bad_request(f"{name} must be a number of seconds or None, not {value!r}")


@dataclass
class _Clock:
    """The history of the wait of one pod, or of the Job."""

    since_s: float
    explain_at_s: float
    failing_since_s: float | None = None
    """Since when the status has shown an error. One that only an Event reports has no known beginning."""
    settling_since_s: float | None = None
    events: Sequence[JsonObject] = ()
    reported: tuple[str, str] | None = None


class WaitMonitor:
    """Tracks since when one Job and each of its pods have been waiting."""

    def __init__(
        self, limits: Limits, list_events: Callable[[JsonObject], Awaitable[list[JsonObject]]], report: Report | None
    ) -> None:
        self._pending_s, self._error_s = (math.inf if each is None else each for each in vars(limits).values())
        self._list_events, self._report = list_events, report
        self._clocks: dict[str, _Clock] = {}
        """By the UID of a pod or of the Job."""
        self._idle_since_s: float | None = None
        self._idle_allowance_s = 0.0
        self._runs: set[tuple[str, str, int]] = set()
        """The runs of programs so far. A short one can begin and end between two checks."""
        self._has_progressed = False
        self._newest_pod_at = ""
        self._start_errors: set[tuple[str, str, int]] = set()

    def observe(self, pod: JsonObject, main_container: str) -> Failure | None:
        """Take note of a pod's new state, and return a failure if it shows that the Job can never run."""
        self._newest_pod_at = max(self._newest_pod_at, meta.metadata(pod).get("creationTimestamp", ""))
        if status := containers.find_waiting_for(pod, containers.HOPELESS_REASONS):
            return Failure("CannotStart", "cannot start", waiting.describe_waiting(pod, status))
        programs = roles.list_programs(pod, main_container)
        for status in containers.list_statuses(pod):
            for number, run in containers.list_runs(status).items():
                key = (meta.uid(pod), status["name"], number)
                if status["name"] in programs and key not in self._runs:
                    self._runs.add(key)
                    self._has_progressed = True
                if (reason := run.state.get("reason")) in containers.START_ERROR_REASONS:
                    self._start_errors.add(key)
                    if len(self._start_errors) >= MAX_START_ERRORS:
                        message, code = run.state.get("message", ""), run.state.get("exitCode")
                        cause = Cause(meta.name(pod), status["name"], reason, message, code)
                        return Failure("CannotStart", "cannot start", cause)
        if meta.status(pod).get("phase") == "Succeeded":
            self._start_errors.clear()  # The program can start, so those were accidents.
        return None

    async def check(self, job: JsonObject, standing: Standing, now_s: float) -> Outcome | None:
        """Report new waits, and return the run's outcome if a deadline has passed."""
        self._advance_clocks(standing, now_s)
        for wait in standing.waits:
            if outcome := await self._check_wait(job, wait, self._clocks[meta.uid(wait.subject)], now_s):
                return outcome
        return None

    def _advance_clocks(self, standing: Standing, now_s: float) -> None:
        is_moving, self._has_progressed = standing.is_running or self._has_progressed, False
        if is_moving or self._idle_since_s is None:
            self._idle_since_s, self._idle_allowance_s = now_s, 0.0
        uids = [meta.uid(wait.subject) for wait in standing.waits]
        self._clocks = {uid: self._clocks.get(uid) or _Clock(now_s, now_s + INTERVAL_S) for uid in uids}
        for wait, clock in zip(standing.waits, self._clocks.values(), strict=True):
            self._idle_allowance_s = max(self._idle_allowance_s, wait.allowance_s)
            is_own_start = wait.subject.get("kind") == "Pod" and wait.kind in (WaitKind.STARTING, WaitKind.FAILING)
            if is_moving and not is_own_start:  # A Job with more parallelism than there is room for makes progress.
                clock.since_s = now_s
            clock.failing_since_s = _keep_start(clock.failing_since_s, wait.kind is WaitKind.FAILING, now_s)
            clock.settling_since_s = _keep_start(clock.settling_since_s, wait.outcome is not None, now_s)

    async def _check_wait(self, job: JsonObject, wait: Wait, clock: _Clock, now_s: float) -> Outcome | None:
        assert self._idle_since_s is not None
        if clock.settling_since_s is not None:
            deadline_s = clock.settling_since_s + wait.allowance_s
            if wait.allowance_s > waiting.SIDECAR_SETTLE_S and now_s >= clock.settling_since_s + INTERVAL_S:
                await self._report_change(job, wait.cause, clock, deadline_s - now_s)
            return wait.outcome if now_s >= deadline_s else None
        # Pods that are replaced before they run would otherwise begin a new wait for ever.
        idle_deadline_s = self._idle_since_s + self._idle_allowance_s + IDLE_FACTOR * self._pending_s
        deadline_s = min(clock.since_s + wait.allowance_s + self._pending_s, idle_deadline_s)
        error_deadline_s = (clock.since_s if clock.failing_since_s is None else clock.failing_since_s) + self._error_s
        cause, is_error = self._explain(wait, clock.events)
        is_due = now_s >= deadline_s or (is_error and now_s >= error_deadline_s)
        wants_events = now_s >= clock.explain_at_s and (self._report is not None or now_s >= error_deadline_s)
        if wait.kind in (WaitKind.STARTING, WaitKind.FAILING) and (is_due or wants_events):
            clock.explain_at_s = now_s + min(now_s - clock.since_s, MAX_EXPLAIN_INTERVAL_S)
            clock.events = await self._list_events(wait.subject)
            cause, is_error = self._explain(wait, clock.events)
        if is_error and now_s >= error_deadline_s:
            summary = f"has failed to start for {self._error_s:g} s (start_error_timeout_s)"
            return Outcome(Failure("CannotStart", summary, cause))
        if now_s >= deadline_s:
            if wait.kind is WaitKind.STALLED or cause.disruption is not None:
                return Outcome(
                    Failure("Stalled", f"has not run for {self._pending_s:g} s (pending_timeout_s)", cause)
                )
            return Outcome(build_late_failure(self._pending_s, cause))
        if now_s >= clock.since_s + INTERVAL_S or clock.reported is not None or now_s >= clock.explain_at_s:
            deadline_s = min(deadline_s, error_deadline_s) if is_error else deadline_s
            await self._report_change(job, cause, clock, deadline_s - now_s)
        return None

    async def _report_change(self, job: JsonObject, cause: Cause, clock: _Clock, left_s: float) -> None:
        if self._report is not None and clock.reported != (cause.reason, cause.container):
            clock.reported = (cause.reason, cause.container)
            await self._report(describe_wait(job, cause, left_s))

    def _explain(self, wait: Wait, events: Sequence[JsonObject]) -> tuple[Cause, bool]:
        """Return what a wait is for, as far as its Events tell, and whether that is an error."""
        cause, is_error = wait.cause, wait.kind is WaitKind.FAILING
        if wait.kind not in (WaitKind.STARTING, WaitKind.FAILING) or cause.reason == "SidecarNotStarted":
            return cause, is_error
        if wait.subject.get("kind") == "Job":  # A pod that has been created since shows that a retry has worked.
            events = [each for each in events if _find_time(each) > self._newest_pod_at]
        reasons = [each.get("reason") for each in events]
        if reasons[-1:] == ["Pulling"]:  # The status keeps an earlier error for as long as a pull takes.
            return Cause(cause.pod, "", "Pulling", events[-1].get("message", "")), False
        warnings = [each for each in events if each.get("type") == "Warning" and each["reason"] != "FailedScheduling"]
        if is_error or not warnings:
            return cause, is_error
        cause = Cause(cause.pod, "", warnings[-1]["reason"], warnings[-1].get("message", ""))
        if cause.reason == "FailedMount":  # Images come after volumes, so their Events show that a retry has worked.
            return cause, "Pulling" not in reasons and "Pulled" not in reasons
        if cause.reason == "FailedCreate" and is_over_quota(cause.message):
            return replace(cause, reason="QuotaExceeded"), False
        return cause, cause.reason == "FailedCreate"


def is_over_quota(message: str) -> bool:
    """Return whether a refusal comes from a full quota, which is a queue. Only its message tells that."""
    return "exceeded quota" in message or "status unknown for quota" in message


def describe_wait(job: JsonObject, cause: Cause, left_s: float) -> JobWait:
    """Return the report of a wait that may last for another `left_s`."""
    timeout_s = None if left_s == math.inf else left_s
    return JobWait(meta.name(job), cause.reason, cause.message, cause.pod, cause.container, timeout_s)


def build_late_failure(limit_s: float, cause: Cause) -> Failure:
    """Return the failure of a Job that has used up `pending_timeout_s`."""
    return Failure("CannotStart", f"has not started within {limit_s:g} s (pending_timeout_s)", cause)


def _keep_start(since_s: float | None, is_going_on: bool, now_s: float) -> float | None:
    if not is_going_on:
        return None
    return now_s if since_s is None else since_s


def _find_time(event: JsonObject) -> str:
    return str(event.get("lastTimestamp") or event.get("eventTime") or "")
