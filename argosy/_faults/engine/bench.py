"""What all scenarios of a check share: the application, its requests, and ways to wait, to inject and to restore."""

import asyncio
import contextlib
import functools
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy._faults.engine.application.application import Application, read_waiting_reason
from argosy._faults.engine.application.groups import Group, list_statuses
from argosy._faults.engine.application.observer import Observer
from argosy._faults.engine.application.patience import MAX_BACKOFF_S, measure_start_s
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.caveats import report_lapse
from argosy._faults.engine.changes.runner import ChangeRunner
from argosy._faults.engine.deployer import Deployer
from argosy._faults.engine.evidence import Evidence, PodTimeline
from argosy._faults.engine.interrupt import Interrupt, Interrupted, poll
from argosy._faults.engine.judges.crashes import has_stayed_up, is_crash_looping
from argosy._faults.engine.judges.requests import is_quiet, list_failed
from argosy._faults.engine.lapses import Handle as Handle
from argosy._faults.engine.lapses import find_early_end, find_lapse
from argosy._faults.engine.traffic.call_log import CallLog
from argosy._faults.engine.traffic.sending import Sending
from argosy._faults.engine.usage_log import UsageLog
from argosy._faults.injection import Injection
from argosy._faults.report.progress import Progress
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.lifecycle.launch import read_state
from argosy.deploy.spec.layout import Layout

FAULT_EXPIRY_S: Final = 900.0
"""When a fault heals itself, in case this process has died. It is longer than any scenario."""


class NotCovered(Exception):
    """A scenario does not apply to this application or cluster. The message says why."""


class TooFewNodes(NotCovered):
    """A scenario applies to the application, but needs a larger cluster."""


@dataclass(frozen=True)
class Settings:
    """The options of a check that its scenarios read."""

    cluster: str
    namespace: str
    timeout_s: float
    """The time after which a request has failed."""
    recovery_timeout_s: float
    outage_s: float
    """How long a dependency is at fault, or 0 if each scenario decides."""
    is_temporary: bool
    """Whether the cluster is removed after the check, so that its data does not matter."""
    is_expendable: bool = False
    """Whether nobody uses the application after the check, so that the last scenarios may leave it broken."""
    targets_all: bool = False
    """Whether all that was installed is the target, because the user has named no part of it."""
    may_lose_nodes: bool = True
    """Whether a scenario may be planned that disturbs a whole node."""
    names_requests: bool = True
    """Whether the user has chosen the requests."""
    names_scenarios: bool = False
    """Whether the user has chosen each scenario that runs."""
    rate: float = 10.0
    """The requests per second."""
    upgrades: Sequence[Sequence[str]] = field(default=(), repr=False)
    """For each chart that the check has installed, the command that upgrades it with unchanged inputs."""
    deployer: Deployer | None = None
    """What upgrades the application, if the cluster has the released version for that."""


@dataclass
class Bench:
    """The surroundings of the scenarios. It is used only in the check's event loop."""

    settings: Settings
    application: Application
    observer: Observer
    traffic: Sending
    chaos: Injection
    """Its methods block, so pass them to `inject`, or call them with `asyncio.to_thread`."""
    changes: ChangeRunner
    stop: Interrupt
    progress: Progress
    topology: Topology = field(default_factory=Topology)
    usage: UsageLog = field(default_factory=UsageLog)
    calls: CallLog = field(default_factory=CallLog)
    calm_s: float = 0.0
    """Since when nothing has disturbed the application."""
    lingering: contextlib.AsyncExitStack = field(default_factory=contextlib.AsyncExitStack)
    """Holds the faults that last until the application has been watched after a scenario's action."""
    is_ending: bool = False
    """Whether only passive scenarios are still running."""
    is_lost: bool = False
    """Whether the temporary cluster has stopped running. `stop`, which is this bench's own, is then set too."""

    def now(self) -> float:
        """Return the Unix time."""
        return self.observer.now()

    def say(self, text: str) -> None:
        """Print a line of progress."""
        self.progress.say(text)

    async def require_cluster(self) -> None:
        """Raise Interrupted if the temporary cluster no longer runs, which is not the application's fault."""
        if (
            self.settings.is_temporary
            and await asyncio.to_thread(read_state, Layout(self.settings.cluster)) != "running"
        ):
            self.is_lost = True
            self.stop.set()
        if self.is_lost:
            raise Interrupted

    async def wait(self, is_done: Callable[[], object], timeout_s: float, doing: str = "") -> bool:
        """Wait for a condition, and return False after the timeout. Raises Interrupted.

        A scenario is stopped here and not cancelled, so that no fault is left half injected.
        """
        show = functools.partial(self.progress.show, f"  waiting {doing}") if doing else bool
        return await poll(is_done, timeout_s, self.stop.is_set, show)

    async def sleep(self, seconds: float, doing: str = "") -> None:
        """Let time pass. Raises Interrupted."""
        await self.wait(bool, seconds, doing)

    async def wait_for_responses(self, until_s: float) -> None:
        """Wait until the requests that were sent before a time have completed. Raises Interrupted."""
        await self.wait(
            lambda: self.traffic.find_horizon(0.0) >= until_s, 3 * self.settings.timeout_s + self.traffic.slack_s
        )

    def list_groups(self, workloads: Collection[str]) -> list[Group]:
        """Return the pods of these workloads of the namespace."""
        return self.observer.select_groups(workloads)

    def list_pods(self, workload: str) -> list[JsonObject]:
        """Return the running pods of one workload of the namespace, sorted by name."""
        return self.observer.list_pods([workload])

    def is_quiet(self, since_s: float, excused: Collection[str] = ()) -> bool:
        """Return whether the errors have ended since a time, on all ready pods."""
        pods = {
            name: [meta.name(pod) for pod in self.observer.list_pods(workloads) if self.application.is_ready(pod)]
            for name, workloads in self.topology.serving.items()
            if name not in excused
        }
        # A request that has completed is listed before it stops being in flight, so the horizon is read first.
        until_s = self.traffic.find_horizon(since_s)
        return is_quiet(self.traffic.list_since(since_s), pods, since_s, until_s)

    async def recover(self, since_s: float, timeout_s: float = 0.0) -> bool:
        """Wait until all pods are ready and no request fails. A backoff or a slow start does not count as time."""
        timeout_s = (timeout_s or self.settings.recovery_timeout_s) + self.traffic.slack_s
        self.calm_s = since_s
        begun_s = running_s = self.now()
        longest_s = MAX_BACKOFF_S + measure_start_s(self.application.pods())

        def is_decided() -> bool:
            nonlocal running_s
            statuses = (each for pod in self.application.pods() for each in list_statuses(pod, with_init=True))
            is_in_backoff = "CrashLoopBackOff" in map(read_waiting_reason, statuses)
            # A container that keeps crashing although nothing is in its way gets no more time for its backoff.
            is_in_backoff &= not any(is_crash_looping(each, since_s) for each in self._list_timelines())
            is_held_back = is_in_backoff or self.application.measure_delay_s() > self.now() - begun_s
            if is_held_back and self.now() < begun_s + longest_s:
                running_s = self.now()
            return is_healthy() or self.now() > running_s + timeout_s

        def is_healthy() -> bool:
            is_up = all(has_stayed_up(each, since_s, self.now()) for each in self._list_timelines())
            return is_up and not self.application.list_problems() and self.is_quiet(since_s)

        await self.wait(is_decided, longest_s + timeout_s, "for the application to recover")
        return is_healthy()

    def _list_timelines(self) -> list[PodTimeline]:
        uids = set(map(meta.uid, self.application.pods()))
        return [each for each in self.observer.timelines.build(self.now()) if meta.uid(each.pod) in uids]

    def describe_trouble(self) -> str:
        """Say why the application is not healthy."""
        failed = list_failed(self.traffic.list_since(self.now() - 3 * self.settings.timeout_s - self.traffic.slack_s))
        problems = self.application.list_problems()[:3]
        restarting = (each for each in self._list_timelines() if not has_stayed_up(each, self.calm_s, self.now()))
        problems = problems or [f"{each.name} keeps restarting" for each in restarting][:3]
        problems += [f"{each.name} fails ({each.error})" for each in failed[-1:]]
        return "; ".join(problems) or "too few requests completed"

    async def wait_for_rollouts(self) -> bool:
        """Wait until all pods have their workloads' present templates and no old one is left. Raises Interrupted."""
        application, ending_s = self.application, self.now()

        def is_ending() -> bool:
            return any(each.gone_s is None and each.deleted_s for each in self.observer.timelines.build(self.now()))

        def is_done() -> bool:
            workloads = [each for each in application.owners.list_workloads() if each.text in self.topology.clients]
            is_rolled_out = all(each.is_rolled_out for each in workloads)
            return is_rolled_out and not is_ending() and not application.list_problems()

        def is_decided() -> bool:
            nonlocal ending_s
            # A grace period counts only while a pod is using it.
            ending_s = self.now() if is_ending() else ending_s
            return is_done() or self.now() > ending_s + starting_s

        await self.sleep(1.0)  # The informers have yet to see the change.
        pods = application.pods()
        rounds = max(1, len(pods) // 2)
        starting_s = self.settings.recovery_timeout_s * rounds + measure_start_s(pods) * len(pods)
        await self.wait(is_decided, starting_s + measure_grace_s(pods) * rounds, "for the rollout")
        self.calm_s = self.now()
        return is_done()

    async def delete(self, pods: Sequence[JsonObject], grace_s: int | None = None) -> None:
        """Delete pods, unless they are gone already. Raises ApiError."""
        await self.application.delete(pods, grace_s)

    def patience_s(self, pods: Sequence[JsonObject]) -> float:
        """Return how long it may take to replace one of these pods, beside the time that its probes allow."""
        return self.settings.recovery_timeout_s + measure_grace_s(pods)

    async def read_facts(self, evidence: Evidence) -> None:
        """Add what the nodes now report about the application's pods to the evidence."""
        pods = [each for each in self.observer.list_pods(self.topology.clients) if meta.status(each).get("podIP")]
        for name, facts in (await self.observer.read_facts(pods)).items():
            evidence.facts.setdefault(name, []).append(facts)

    @contextlib.asynccontextmanager
    async def inject(self, *faults: Callable[[], Handle]) -> AsyncIterator[list[Handle]]:
        """Inject faults for the duration of a block. Raises FaultError if one cannot take effect.

        One that is not in effect for all of that time becomes the running scenario's `Evidence.lapse`.
        """
        handles: list[Handle] = []
        try:
            with self.usage.mark_fault(self.now):
                for fault in faults:
                    handles.append(await asyncio.to_thread(fault))
                yield handles
            for handle in handles:
                await _report(find_early_end, handle)
        finally:
            for handle in handles:
                heal = functools.partial(asyncio.to_thread, handle.heal)
                await self.application.journal.insist(heal, "a fault")
        for handle in handles:  # The nodes' reports are complete only once a fault is healed.
            await _report(find_lapse, handle)


def measure_grace_s(pods: Sequence[JsonObject]) -> float:
    """Return how long to wait for one of these pods to end."""
    graces_s = (meta.spec(pod).get("terminationGracePeriodSeconds") or 0 for pod in pods)
    return float(min(MAX_BACKOFF_S, max(graces_s, default=0)))


async def _report(find: Callable[[Handle], str | None], handle: Handle) -> None:
    try:
        lapse = await asyncio.to_thread(find, handle)
    except FaultError as error:
        lapse = f"it is not known whether a fault held, because {error}"
    if lapse:
        report_lapse(lapse)
