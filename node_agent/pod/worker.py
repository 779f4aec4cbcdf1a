"""One pod on this node: a task that looks at the pod, does what is next, and waits for news, pass by pass.

`PodManager` makes a worker for each pod that it hears of or finds in the runtime, and tells it of changes. The worker
decides what a pass is for: judging a new pod, running it (`PodRunner`), or ending it (`PodTerminator`). These two
know nothing of the worker, and share with it what the node has of the pod (`LocalPod`).

Every pass looks at the runtime afresh, so nothing is lost with the process: a new agent finds the containers of the
old one and goes on. A pass is a task of its own within the worker's, because it may wait for minutes, for an image or
a grace period: whoever deletes the pod meanwhile, or gives it less time, interrupts it, and the next one begins at
once. Calls to the runtime that are under way then still come to their end (`runtime/shield.py`).

There is no shared queue with a number of workers, as controllers have it: one mount or call that hangs would take a
worker from all other pods. Here it holds up its own pod only.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass

from argosy import logs
from argosy.base.errors import message_of
from argosy.node_agent.pod import shutdown
from argosy.node_agent.pod.claim_interface import ClaimError
from argosy.node_agent.pod.context import PodContext
from argosy.node_agent.pod.local_pod import DEFAULT_GRACE_S, LocalPod, Neighbours, Stage
from argosy.node_agent.pod.resize.allocation import grows
from argosy.node_agent.pod.runner import IDLE_S, RETRY_MAX_S, RETRY_MIN_S, PodRunner
from argosy.node_agent.pod.status.pod_status import Failure, rejected_status
from argosy.node_agent.pod.terminator import PodTerminator
from argosy.node_agent.runtime.interface import RuntimeFailure, State
from argosy.node_agent.runtime.pod_state import PodState
from argosy.objects import meta
from argosy.objects.times import parse_rfc3339
from argosy.objects.types import JsonObject
from argosy.tasks import background

log = logs.get("node_agent.pod.worker")

TOLD_AFTER_S = 4 * RETRY_MIN_S
"""A runtime that just starts again is not told of: the third failure is, once."""
EVICTION_GRACE_S = 1
OVERDUE = Failure("DeadlineExceeded", "Pod was active on the node longer than the specified deadline")


@dataclass(frozen=True)
class Termination:
    """For a pod whose object is being deleted, or is gone: everything of it ends."""

    grace_s: int


@dataclass(frozen=True)
class Eviction:
    """For a pod that the node cannot bear any longer: it has Failed, its object stays."""

    failure: Failure
    grace_s: int


@dataclass
class Pass:
    """One that is under way."""

    task: asyncio.Task[float]
    termination: Termination | None
    """What it began with; once that is another one, it is overtaken."""
    stopped: bool = False
    """It has ended all that ran: how long that might take does not matter any more."""
    interrupted: bool = False
    """Tells its cancellation from that of the worker itself."""

    def interrupt(self) -> None:
        """It is overtaken by events: the next one begins at once."""
        self.interrupted = True
        self.task.cancel()


class PodWorker:
    def __init__(
        self, context: PodContext, neighbours: Neighbours, pod: JsonObject, *, has_object: bool = True
    ) -> None:
        """A pod without an object was found in the runtime; it is only ended."""
        self._context = context
        self._neighbours = neighbours
        self._local = LocalPod(context, neighbours, pod)
        self.uid = self._local.uid
        self.reporter = self._local.reporter
        self.observer = self._local.observer
        self.resizer = self._local.resizer
        self._terminator = PodTerminator(self._local)
        self._runner = PodRunner(self._local, self._terminator)
        self.has_object = has_object
        """The API still knows the pod; the scheduler counts no other."""
        self._eviction: Eviction | None = None
        """Never taken back; the first one says why, and a later one may leave less time."""
        self._node_stop: shutdown.NodeStop | None = None
        """Once set, it stays: the node comes back with another agent."""
        self._stopped = asyncio.Event()
        """All that the node's stop asks of the pod is done."""
        self._wake = asyncio.Event()
        """There may be something to do. Cleared before a pass looks, so that what comes during it has one more."""
        self._pass_under_way: Pass | None = None
        self._steady = False
        """The last pass came to its end: what runs is what it saw, and others may judge by that."""
        self._retry_s = RETRY_MIN_S
        """The next pause after a pass that failed; shortest again once one has not."""
        if not has_object:
            self.reporter.stop_reporting()

    @property
    def pod(self) -> JsonObject:
        """As it runs here: with the resources that it was granted, whatever it asks for by now."""
        return self._local.pod

    @property
    def ended(self) -> bool:
        return self._local.stage is Stage.ENDED

    @property
    def is_active(self) -> bool:
        """The node has taken it, and it is not over: its requests count."""
        return self._local.stage is Stage.ACCEPTED and not self._local.is_over

    @property
    def is_over(self) -> bool:
        """It has Succeeded or Failed."""
        return self._local.is_over

    @property
    def grace_s(self) -> int:
        return self._local.grace_s

    # For others, who tell it what has changed

    def update(self, pod: JsonObject) -> None:
        self.reporter.observed(pod)
        self._changed()

    def object_gone(self) -> None:
        """The object was removed from the API: what still runs is ended."""
        self.has_object = False
        self.reporter.stop_reporting()
        self._changed()

    def evict(
        self, failure: Failure, grace_s: int = EVICTION_GRACE_S, annotations: dict[str, str] | None = None
    ) -> None:
        """The node cannot bear it any longer: it ends soon and has Failed. `annotations` are for its event."""
        before = self._eviction
        if before is None:
            self._context.recorder.event(
                self.pod, "Warning", failure.reason, failure.message, annotations=annotations
            )
        elif before.grace_s <= grace_s:
            return
        self._eviction = Eviction(before.failure if before else failure, grace_s)
        if self._pass_under_way is not None and self._pass_under_way.termination is None:
            self._pass_under_way.interrupt()
        self._changed()

    async def end_with_node(self, grace_s: int, *, for_good: bool) -> None:
        """The node stops: returns when nothing of the pod runs, and the API server was told."""
        self._node_stop = shutdown.NodeStop(grace_s, for_good)
        if self._pass_under_way is not None:
            self._pass_under_way.interrupt()
        self._wake.set()
        await self._stopped.wait()

    async def free_disk(self) -> None:
        """The node is short of disk: a pod that is over keeps nothing. Raises RuntimeFailure, OSError."""
        await self._terminator.free_disk()

    def has_started(self, states: Mapping[str, object]) -> bool:
        """Whether a list of the runtime's only shows what the last pass has left running, which is no news."""
        if not self._steady or self._termination() or meta.status(self.reporter.local).get("phase") != "Running":
            return False
        seen = self.observer.last
        living: dict[str, object] = {item.id: True for item in seen.sandboxes if item.ready}
        return states == living | {item.id: item.state for item in seen.containers if item.state is State.RUNNING}

    def wake(self) -> None:
        self._wake.set()
        self._terminator.wake()

    def reconsider(self) -> None:
        """Another pod gave something back: a resize that waits may have room now. Raises OSError."""
        if self._pass_under_way is None and self._steady and self._termination() is None and self.is_active:
            self.resizer.consider(self.reporter.pod, self.observer.last, self._neighbours.judge_resize)
        self._wake.set()

    def _changed(self) -> None:
        under_way = self._pass_under_way
        if under_way is not None and not under_way.stopped and under_way.termination != self._termination():
            under_way.interrupt()
        self._wake.set()

    def _termination(self) -> Termination | None:
        """None while the pod should run. A pod whose object is gone has the time that it was last told."""
        if self.has_object and not meta.is_deleting(self.pod):
            return None
        grace_s = meta.metadata(self.pod).get("deletionGracePeriodSeconds")
        if grace_s is None:
            grace_s = meta.spec(self.pod).get("terminationGracePeriodSeconds", DEFAULT_GRACE_S)
        for hurry in (self._node_stop, self._eviction):
            if hurry is not None:
                grace_s = min(int(grace_s), hurry.grace_s)
        return Termination(max(1, int(grace_s)))

    # Passes

    async def run(self) -> None:
        """Until the pod has ended and its object is gone, or cancelled. No failure of a pass ends it."""
        reporting = background.keep_running(self.reporter.run, f"status {self.uid}")
        try:
            while True:
                self._wake.clear()
                node_stops = self._node_stop is not None
                delay_s = await self._guarded_pass()
                if node_stops and self._steady:
                    self._stopped.set()
                if self.ended:
                    return
                try:
                    async with asyncio.timeout(delay_s):
                        await self._wake.wait()
                except TimeoutError:
                    pass
        finally:
            self._context.probes.forget(self.uid)
            reporting.cancel()
            await asyncio.gather(reporting, return_exceptions=True)

    async def _guarded_pass(self) -> float:
        """Seconds until the next pass without a wake-up."""
        termination = self._termination()
        task = asyncio.get_running_loop().create_task(self._pass(termination), name=f"pod {self.uid}")
        under_way = self._pass_under_way = Pass(task, termination)
        operation = "kill" if termination else "create" if self._local.stage is Stage.NEW else "sync"
        self._steady = False
        try:
            with self._context.metrics.passes.timed(self._context.host.clock, operation):
                delay_s = await task
        except asyncio.CancelledError:
            worker = asyncio.current_task()
            if not under_way.interrupted or (worker is not None and worker.cancelling()):
                raise
            return 0.0
        except RuntimeFailure as failure:
            log.warning("runtime call failed", pod=meta.key(self.pod), error=failure.message)
            self._complain(f"error determining status: {failure.message}")
        except ClaimError as error:
            log.warning("devices were not given back", pod=meta.key(self.pod), error=error)
            self._complain(str(error))
        except OSError as error:
            log.warning("node operation failed", pod=meta.key(self.pod), error=error)
            self._complain(f"error preparing pod: {message_of(error)}")
        except Exception as error:
            log.exception("pod pass failed", pod=meta.key(self.pod))
            self._complain(f"internal error of the kubelet: {message_of(error)}")
        else:
            self._retry_s, self._steady = RETRY_MIN_S, True
            return delay_s
        finally:
            self._pass_under_way = None
            task.cancel()
        pause_s = self._retry_s * (0.5 + self._context.host.rng.random())
        self._retry_s = min(RETRY_MAX_S, self._retry_s * 2)
        return pause_s

    def _complain(self, message: str) -> None:
        """Report a lasting failure once, but each time for a pod that is stuck terminating, since Events expire."""
        if self._retry_s == TOLD_AFTER_S or (self._retry_s > TOLD_AFTER_S and self._termination() is not None):
            self._local.warn("FailedSync", message)

    async def _pass(self, termination: Termination | None) -> float:
        """What comes first wins: a deletion over what is over already, that over the node's stop, and all over
        running."""
        local, seen = self._local, await self.observer.look()
        if termination is not None:
            await self._terminate(seen, termination.grace_s)
            return IDLE_S
        if local.stage is Stage.REJECTED or local.is_over:
            await self._terminator.clear(seen)
            return IDLE_S
        if self._node_stop is not None:
            await self._terminator.end_with_node(seen, self._node_stop)
            return IDLE_S
        if local.stage is Stage.NEW:
            refused = await self._neighbours.admit(self.pod)
            if refused is not None:
                return self._reject(*refused)
            self.resizer.admitted(self.reporter.pod)
            local.stage = Stage.ACCEPTED
            local.status.update(seen)
        before = self.pod
        if self.resizer.consider(self.reporter.pod, seen, self._neighbours.judge_resize) and grows(before, self.pod):
            self._neighbours.retry_resizes()
        if self._eviction is not None:
            await self._terminator.fail(seen, self._eviction.failure, self._eviction.grace_s)
            return 0.0
        overdue_s = self._overdue_s()
        if overdue_s is not None and overdue_s <= 0:
            self._context.recorder.event(self.pod, "Normal", OVERDUE.reason, OVERDUE.message)
            await self._terminator.fail(seen, OVERDUE, local.grace_s)
            return 0.0
        delay_s = await self._runner.advance(seen)
        return delay_s if overdue_s is None else min(delay_s, overdue_s)

    def _overdue_s(self) -> float | None:
        """Seconds left of activeDeadlineSeconds."""
        deadline_s = meta.spec(self.pod).get("activeDeadlineSeconds")
        started = meta.status(self.reporter.local).get("startTime")
        if deadline_s is None or not started:
            return None
        return parse_rfc3339(started) + float(deadline_s) - self._context.host.clock.now()

    def _reject(self, reason: str, message: str) -> float:
        self._local.stage = Stage.REJECTED
        self._local.warn(reason, message)
        self._context.metrics.rejected(reason)
        log.info("pod rejected", pod=meta.key(self.pod), reason=reason)
        self.reporter.report(
            rejected_status(self.pod, reason, f"Pod was rejected: {message}", self._context.host.clock.now())
        )
        return IDLE_S

    async def _terminate(self, seen: PodState, grace_s: int) -> None:
        if self._eviction is not None and not self._local.is_over:
            self._local.status.failure = self._eviction.failure
        await self._terminator.stop_all(seen, grace_s)
        if self._pass_under_way is not None:
            self._pass_under_way.stopped = True
        await self._terminator.remove()
        self._local.stage = Stage.ENDED
