"""Follows one existing Job and its pods until it has an outcome and its logs are complete."""

import asyncio
import contextlib
import functools
from collections import deque
from collections.abc import Callable
from typing import Final

from argosy._base.tasks import background
from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk import retries, rollouts
from argosy._sdk.jobs import failures, ownership, roles, waiting
from argosy._sdk.jobs.failures import Cause, Failure
from argosy._sdk.jobs.limits import INTERVAL_S, WaitMonitor
from argosy._sdk.jobs.options import Progress, RunOptions
from argosy._sdk.jobs.results import JobResult
from argosy._sdk.jobs.transfers import Transfers
from argosy._sdk.jobs.waiting import Outcome, Standing
from argosy._sdk.listing.selection import pod_selectors
from argosy._sdk.pod_logs.group import PodGroup
from argosy._sdk.pod_logs.lines import LogLine, gap_line
from argosy._sdk.pod_logs.relay import Emit
from argosy._sdk.pods import Pods
from argosy._sdk.resource import Resource
from argosy._sdk.results import Event, EventType
from argosy._sdk.watch import is_finished

TAIL_LINES: Final = 20
MAX_GAPS: Final = 1000
WATCH_LAG_S: Final = 2.0
"""How long the watch of pods may be behind that of Jobs before the pods are listed."""
UNSEEN_S: Final = 30.0
POD_DELETION_S: Final = 10.0
"""How long to wait for the garbage collector, which goes on without this program."""


class JobTracker:
    """The state of one Job. It listens to the shared watches, and `follow` acts on what they report."""

    def __init__(
        self, jobs: Resource, pods: Pods, job: JsonObject, emit: Emit[Progress], options: RunOptions
    ) -> None:
        self.job = job
        self.has_outcome = False
        """Whether the Job has ended or cannot start, and the caller has handled its lines."""
        self._jobs, self._emit, self._start = jobs, emit, options.start
        self._main = options.main_container or meta.annotations(job).get(roles.MAIN_ANNOTATION, "")
        self._group = PodGroup(jobs.client, self._record, ignored=roles.HELPERS)
        self._transfers = Transfers(pods, options.files, self._main)
        list_events = functools.partial(rollouts.list_events, jobs.client)
        self._monitor = WaitMonitor(options.limits, list_events, emit if options.reports_waits else None)
        self._is_watched = False
        self._is_deleted = False
        self._is_stopped = False
        self._outcome: Outcome | None = None
        """The end of a run whose Job has not finished."""
        self._watch_failure: BaseException | None = None
        self._changed = asyncio.Event()
        self._tail: deque[LogLine] = deque(maxlen=TAIL_LINES)
        self._tails: dict[tuple[str, str], deque[LogLine]] = {}
        """By pod and container."""
        self._gaps: list[LogLine] = []

    def on_event(self, event: Event) -> None:
        """Record a change of the Job or of one of its pods. Those of an earlier Job with its name are ignored."""
        obj, is_gone = event.object, event.type is EventType.DELETED
        if meta.uid(obj) == meta.uid(self.job):
            self.job, self._is_watched, self._is_deleted = obj, True, is_gone
        elif state := self._group.pods.get(meta.uid(obj)):
            state.update(obj, is_gone=is_gone)
        elif meta.is_controlled_by(obj, self.job) and not self._is_stopped:
            self._group.update(obj, self._start, is_gone=is_gone)
            self._transfers.serve(self._group.pods[meta.uid(obj)])
        if meta.uid(obj) in self._group.pods and (failure := self._monitor.observe(obj, self._main)):
            self._outcome = self._outcome or Outcome(failure)
        self._changed.set()

    def on_failure(self, error: BaseException) -> None:
        """Record that a watch has ended."""
        self._watch_failure = error
        self._changed.set()

    async def follow(self) -> JobResult:
        """Emit the logs and return the result. Raises JobFailed, or ApiError if the cluster is lost."""
        try:
            failure = await background.run_with_helper(self._read_to_end(), self._group.raise_failure())
        finally:
            await self._stop()
        pods = self._list_pods_by_age()
        cause = Cause() if failure is None else failure.cause or failures.find_cause(self.job, pods, self._main)
        files, file_failure = self._transfers.deliver(self.job, pods, cause.pod)
        if failure is None and file_failure is not None:
            failure, cause = file_failure, file_failure.cause or cause
        tail = self._tails.get((cause.pod, cause.container), ()) if cause.exit_code is not None else self._tail
        message = _find_termination_message(pods, cause, self._main)
        result = JobResult(self.job, pods, list(tail), self._gaps, files, message)
        if failure is not None:
            raise failures.build_error(failure, cause, result)
        return result

    async def close(self) -> None:
        """Stop, and remove the files that were not delivered."""
        try:
            await self._stop()
        finally:
            self._transfers.discard()

    async def _stop(self) -> None:
        """Stop reading logs and copying files. Changes of the Job and its known pods are still recorded."""
        self._is_stopped = True
        await asyncio.gather(self._group.stop(), self._transfers.stop())

    async def wait_for_pod_deletion(self) -> None:
        """Wait briefly until the pods are gone, other than those that use their grace period."""
        states = self._group.pods.values()
        await self._wait(
            lambda: all(each.is_gone or (meta.is_deleting(each.pod) and not each.is_final) for each in states),
            POD_DELETION_S,
        )

    async def _read_to_end(self) -> Failure | None:
        await self._wait_for_outcome()
        await self._transfers.finish()
        if is_finished(self.job):
            await self._find_all_pods()
            await self._group.drain()
            return failures.find_job_failure(self.job)
        if self._outcome is not None:
            failure = self._outcome.failure
            if failure is not None and failure.reason == "CannotStart":
                await self._group.catch_up()
            else:
                await self._group.finish_ended()
                # Only sidecars are left in a pod whose main containers have ended.
                await self._group.give_up(lambda pod: not roles.has_main_ended(pod, self._main))
            return failure
        # Pods that the deletion has orphaned run on, so their logs do not end.
        if any(meta.is_controlled_by(each, self.job) for each in self._list_pods()):
            await self._group.drain()
        return Failure("Deleted", "was deleted before it finished")

    def _is_over(self) -> bool:
        return self._is_deleted or self._outcome is not None or is_finished(self.job)

    async def _wait_for_outcome(self) -> None:
        now_s = asyncio.get_running_loop().time
        began_s = now_s()
        while not self._is_over():
            if self._watch_failure is not None:
                raise self._watch_failure
            if self._transfers.failure is not None:
                self._outcome = Outcome(self._transfers.failure)
                return
            pods = [each.pod for each in self._group.pods.values() if not each.is_gone or is_finished(each.pod)]
            standing = waiting.assess(self.job, pods, self._main, self._transfers.copying)
            outcome = await self._monitor.check(self.job, standing, now_s())
            if outcome is not None and await self._is_up_to_date(standing):
                self._outcome = outcome
            elif not self._is_watched and now_s() - began_s > UNSEEN_S:
                began_s = now_s()
                await self._is_up_to_date(standing)  # A watch that had to list again misses a Job that came and went.
            await self._wait(self._is_over, INTERVAL_S)

    async def _is_up_to_date(self, standing: Standing) -> bool:
        """Read the Job and its pods, and return whether the watches had missed nothing, as they do in an outage."""
        # The caller may have been busy with a report since the waits were found.
        before = {meta.uid(pod): pod for pod in self._list_pods()}
        before |= {meta.uid(each.subject): each.subject for each in standing.waits if each.subject is not self.job}
        try:
            job = await self._jobs.get(meta.name(self.job), namespace=meta.namespace(self.job))
            await self._read_pods()
        except errors.ApiError as error:
            self._is_deleted |= error.code == 404
            # A refusal would be repeated for ever, and the watches work if the server responds.
            return not self._is_deleted and not retries.is_outage(error)
        if meta.uid(job) == meta.uid(self.job):
            self.job = job
        else:
            self._is_deleted = True
        return not self._is_deleted and all(before.get(meta.uid(pod)) == pod for pod in self._list_pods())

    async def _find_all_pods(self) -> None:
        """Make sure that the group has every pod of a finished Job, and report those that were never seen."""
        status = meta.status(self.job)
        count = status.get("succeeded", 0) + status.get("failed", 0)
        states = self._group.pods.values()
        # With a pod failure policy or a success policy, the counts leave pods out.
        is_counted = not {"podFailurePolicy", "successPolicy"} & meta.spec(self.job).keys()
        if is_counted and await self._wait(
            lambda: len(states) >= count and all(each.is_final for each in states), WATCH_LAG_S
        ):
            return
        await ownership.through_outages(self._jobs, self._read_pods)
        if (missing := count - len(states)) > 0:
            reason = f"{missing} of the Job's pods were deleted before they were seen, or ran in another cluster"
            await self._record([gap_line("", "", 0, reason)])

    async def _read_pods(self) -> None:
        labels, fields = pod_selectors(self.job)
        pods = self._jobs.client.resource("", "v1", "pods")
        for pod in (await pods.list(namespace=meta.namespace(self.job), labels=labels, fields=fields)).items:
            self.on_event(Event(EventType.MODIFIED, pod))

    def _list_pods(self) -> list[JsonObject]:
        return [each.pod for each in self._group.pods.values()]

    def _list_pods_by_age(self) -> list[JsonObject]:
        return sorted(self._list_pods(), key=lambda pod: meta.metadata(pod).get("creationTimestamp", ""))

    async def _wait(self, is_done: Callable[[], bool], timeout_s: float) -> bool:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while not is_done() and self._watch_failure is None:
                    self._changed.clear()
                    await self._changed.wait()
        return is_done()

    async def _record(self, lines: list[LogLine]) -> None:
        """Pass on lines of one container, and keep the last ones."""
        first = lines[0]
        if first.is_gap and len(self._gaps) < MAX_GAPS:
            self._gaps.append(first)
        self._tail.extend(lines[-TAIL_LINES:])
        self._tails.setdefault((first.pod, first.container), deque(maxlen=TAIL_LINES)).extend(lines[-TAIL_LINES:])
        await self._emit(lines)


def _find_termination_message(pods: list[JsonObject], cause: Cause, main_container: str) -> str:
    """Return the message of the container that has failed, or else of the main container that succeeded last."""
    if cause.pod:
        states = [roles.find_state(pod, cause.container) for pod in pods if meta.name(pod) == cause.pod]
    else:
        done = [pod for pod in pods if roles.has_succeeded(pod, main_container)]
        states = [roles.find_state(pod, each) for pod in done for each in roles.list_main(pod, main_container)]
    ended = [each["terminated"] for each in states if (each.get("terminated") or {}).get("message")]
    return str(max(ended, key=lambda each: each.get("finishedAt") or "")["message"]) if ended else ""
