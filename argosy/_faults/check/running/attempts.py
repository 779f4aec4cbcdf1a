"""Runs a scenario on one cluster until its outcome can be trusted, and enters each run in the logbook."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy._base.errors import UserError, describe_error
from argosy._faults.check.judging.attempts import (
    Accepts,
    Attempt,
    accept_nothing,
    assess,
    needs_another,
    settle_unaccepted,
)
from argosy._faults.check.judging.keys import Key
from argosy._faults.check.logbook import Decision, Logbook, Obstacle, Reason, Relapse, Run
from argosy._faults.check.planning import Planned
from argosy._faults.check.running.aftermath import await_recovery, read_last_words
from argosy._faults.check.running.periods import close_period, keep_notable
from argosy._faults.check.running.repair import repair
from argosy._faults.engine import machine
from argosy._faults.engine.audit import await_last_looks
from argosy._faults.engine.bench import Bench, NotCovered, TooFewNodes
from argosy._faults.engine.calls import list_repeats, measure_growth
from argosy._faults.engine.caveats import collect_caveats
from argosy._faults.engine.disturbance import Subject
from argosy._faults.engine.evidence import Category, Evidence, Request, Symptom
from argosy._faults.engine.exchanges import find_exchanges
from argosy._faults.engine.interrupt import Interrupted
from argosy._faults.engine.judges.growth import Resource
from argosy._faults.engine.judges.recovery import find_lost_data
from argosy._faults.engine.judges.requests import MAX_QUIET_S, list_failed
from argosy._faults.engine.learnt import Learnt
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject

LEAD_S: Final = 3.0
CONTROL_S: Final = 30.0
"""How long the requests run without faults before a few failed ones are held against a scenario."""
MAX_CONTROLS: Final = 2
_NEED_NEW_PODS: Final = (Symptom.SILENT, Symptom.NOT_RECOVERED, Symptom.NOT_SERVING)


@dataclass
class Shared:
    """What the clusters of a check have found, which saves the others time."""

    logbook: Logbook
    confirmed: set[Key] = field(default_factory=set)
    compared: set[Key] = field(default_factory=set)
    """The confirmed failures that have a known cause, and did not occur in a period without faults."""
    earlier: list[int] = field(default_factory=list)
    """The runs on the manifests as they were installed, which excludes the trials of fixes."""
    examined: set[tuple[str, Resource]] = field(default_factory=set)
    """What a cluster has watched for a leak."""


class Attempts:
    """Runs the scenarios on one cluster. Its methods raise Interrupted."""

    def __init__(
        self, bench: Bench, shared: Shared, baseline: Sequence[Request] = (), health_requests: Collection[str] = ()
    ) -> None:
        self.bench, self.shared, self.health_requests = bench, shared, health_requests
        self._logbook, self._baseline, self._earlier = shared.logbook, baseline, shared.earlier
        self.version = 0
        """The index of the version that this cluster has."""
        self._last_pass: int | None = None
        """The number of the last run, if that has passed."""
        self._control: list[Request] | None = None
        self._trouble: str | None = None
        """What is wrong with an application that could not be repaired."""
        self._has_lost_data = False
        self.repairs = True
        """Whether a scenario that has left the application broken is followed by a repair."""
        self._acted_s = 0.0
        """When the last action returned."""

    async def decide(
        self, planned: Planned, learnt: Learnt, accepts: Accepts = accept_nothing
    ) -> tuple[Decision, list[Attempt]]:
        """Run a scenario as often as it takes to trust its outcome."""
        shared, runs = self.shared, dict[int, Attempt]()
        try:
            while not runs or needs_another([*runs.values()], shared.confirmed, accepts):
                if runs:
                    self.bench.say(f"  {runs[max(runs)].text}; running it again to be sure")
                number, attempt = await self.run_once(planned, learnt)
                runs[number] = attempt
                if planned.scenario.makes_version or attempt.has_met(Reason.DISTURBED):
                    self._earlier = []  # The manifests may have changed.
                elif attempt.evidence and planned.category is not Category.CALM:
                    self._earlier.append(number)
            attempt, control = settle_unaccepted([*runs.values()], shared.confirmed, (), accepts), list[Request]()
            if attempt.findings and attempt.needs_control:
                control = await self._send_without_faults(lambda: attempt.keys <= shared.compared)
        except Interrupted:
            failed = (each for each in runs.values() if each.findings and not self.bench.is_lost)
            self._logbook.doubts += (
                f"{planned.name} {one.run.subject} had failed once: {one.text}" for one in failed
            )
            raise
        attempt = settle_unaccepted([*runs.values()], shared.confirmed, control, accepts)
        shared.confirmed |= attempt.keys
        # A failure without a known cause may be the doing of one cluster, so each makes its own comparison.
        if control and attempt.is_explained:
            shared.compared |= attempt.keys
        return Decision(planned, [*runs], control), [*runs.values()]

    async def run_once(self, planned: Planned, learnt: Learnt) -> tuple[int, Attempt]:
        """Run a scenario, and repair what it has harmed. Return the run's number and its outcome."""
        bench, scenario, earlier = self.bench, planned.scenario, tuple(self._earlier)
        evidence = Evidence(planned.name, planned.category, planned.subject, bench.settings.namespace, learnt)
        evidence.outage = scenario.outage
        evidence.earlier = [each for at in earlier if (each := self._logbook.runs[at].evidence)]
        ways = {Category.EXPERIMENT: self._act, Category.CALM: self._watch}
        begun_s = bench.now()
        try:
            with collect_caveats(evidence):
                obstacle = await ways.get(planned.category, self._run)(planned, evidence)
        except NotCovered as gap:
            obstacle = Obstacle(
                Reason.TOO_FEW_NODES if isinstance(gap, TooFewNodes) else Reason.DOES_NOT_APPLY, str(gap)
            )
        except (ApiError, UserError, OSError) as error:
            obstacle = Obstacle(
                Reason.ERROR, f"it could not run: {machine.find_trouble(error) or describe_error(error)}"
            )
        await bench.require_cluster()
        run = Run(planned, evidence.subject, None if obstacle else evidence, obstacle, self.version, earlier)
        number, attempt = self._logbook.add_run(run), assess(run)
        if planned.category is not Category.CALM and not scenario.is_passive:
            close_period(bench, run, begun_s)
        if run.evidence and planned.category not in ways:
            self._last_pass = number if attempt.outcome == "passed" else None
            await self._clear_up(attempt, evidence)
        return number, attempt

    async def wait_until_healthy(self) -> str | None:
        """Wait for the application, and replace its pods if that is not enough. Return what is wrong, if anything."""
        bench = self.bench
        # An application that could not be repaired is not waited for again in each scenario.
        if await bench.recover(bench.calm_s, MAX_QUIET_S if self._trouble else 0.0):
            self._trouble = None
        elif not self._trouble:
            await bench.require_cluster()
            if self._last_pass is not None:
                relapse = Relapse(self._last_pass, bench.describe_trouble(), bench.observer.is_overloaded)
                self._logbook.relapses.append(relapse)
                self._last_pass = None
                bench.observer.calm.forget()  # The relapse says it all.
            bench.observer.calm.end(bench.now())
            await repair(bench, is_broken=True)
            if not await bench.recover(bench.calm_s):
                self._trouble = f"the application was not healthy: {bench.describe_trouble()}"
        if not self._trouble:
            bench.observer.calm.begin(bench.now())
        return self._trouble

    async def verify_last_pass(self) -> None:
        """Find out whether the last run has left the application broken although it passed, as the next run would."""
        if self._last_pass is not None:
            await self.wait_until_healthy()

    async def _run(self, planned: Planned, evidence: Evidence) -> Obstacle | None:
        bench, scenario = self.bench, planned.scenario
        if self._has_lost_data:
            raise NotCovered("an earlier scenario has cost a dependency its data")
        if trouble := await self.wait_until_healthy():
            return Obstacle(Reason.UNHEALTHY, trouble, bench.observer.is_overloaded)
        await bench.application.lock()  # Its pods may have moved to other nodes.
        if scenario.subject in (Subject.WORKLOAD, Subject.COMPONENT) and not bench.list_pods(planned.subject):
            raise NotCovered("it has no pods any more")
        if scenario.subject is Subject.DEPENDENCY:
            evidence.dependency = bench.topology.find(planned.subject)
        evidence.workloads = self._list_workloads()
        calm_s = bench.calm_s
        evidence.pdbs = bench.observer.pdbs.list()
        evidence.is_temporary = bench.settings.is_temporary
        evidence.workers = bench.topology.workers
        evidence.data_at_risk = bench.topology.find_risk(planned.subject)
        async with bench.lingering:
            if obstacle := await self._act(planned, evidence):
                return obstacle
            self._acted_s = bench.now()
            await await_recovery(bench, evidence, calm_s, is_new_version=scenario.makes_version)
            await self._complete(evidence)
            if evidence.category is Category.OUTAGE and not evidence.calls:
                evidence.calls = measure_growth(bench, evidence, calm_s)
        if scenario.makes_version:
            evidence.workloads = self._list_workloads()
        change = await bench.application.journal.others.take_changes()
        return Obstacle(Reason.DISTURBED, change) if change else None

    async def _watch(self, planned: Planned, evidence: Evidence) -> Obstacle | None:
        """Gather the evidence of the time without faults."""
        bench = self.bench
        if not bench.observer.calm.has_news and (trouble := self._trouble or await self.wait_until_healthy()):
            return Obstacle(Reason.UNHEALTHY, trouble, bench.observer.is_overloaded)
        evidence.workloads, evidence.workers = self._list_workloads(), bench.topology.workers
        evidence.is_temporary = bench.settings.is_temporary
        await planned.scenario.action(bench, evidence)
        await await_last_looks(bench)
        await self._complete(evidence)
        evidence.pods = [*evidence.pods, *bench.observer.list_neighbours()]
        evidence.requests = keep_notable(evidence.requests)
        evidence.last_words = await read_last_words(bench, evidence.fault_s)
        # `busy` says when the machine was, which over so long a time is all that matters.
        evidence.busy, evidence.stall_s, evidence.is_overloaded = list(bench.observer.busy), 0.0, False
        change = await bench.application.journal.others.take_changes()
        return Obstacle(Reason.DISTURBED, change) if change else None

    async def _act(self, planned: Planned, evidence: Evidence) -> Obstacle | None:
        settings = self.bench.settings
        if planned.scenario.is_harsh and not (settings.is_temporary or settings.names_scenarios):
            raise NotCovered("it could hurt real users or their data; check the chart with -f, or name it in --only")
        if reason := planned.scenario.precondition(self.bench, evidence):
            raise NotCovered(reason)
        if planned.category is not Category.EXPERIMENT:
            if (exchanges := await find_exchanges(self.bench)) is None:
                return Obstacle(Reason.ERROR, "a node did not say what its pods are connected to")
            evidence.exchanges = exchanges
        await planned.scenario.action(self.bench, evidence)
        return None

    async def _complete(self, evidence: Evidence) -> None:
        """Add what the requests and the cluster did during a scenario to its evidence."""
        bench, observer = self.bench, self.bench.observer
        evidence.ended_s = evidence.ended_s or bench.now()
        evidence.pods = observer.timelines.build(evidence.fault_s - LEAD_S)
        await bench.wait_for_responses(evidence.ended_s)
        recent = bench.traffic.list_since(evidence.fault_s - LEAD_S)
        evidence.requests = [each for each in recent if each.sent_s <= evidence.ended_s]
        evidence.repeats = list_repeats(bench, evidence.fault_s, evidence.ended_s)
        # Those that an earlier scenario has caused, and that showed late, are left to the time without faults.
        since_s = 0.0 if evidence.category is Category.CALM else evidence.fault_s - LEAD_S
        evidence.doubled = [each for ledger in bench.traffic.ledgers for each in ledger.take_doubled(since_s)]
        evidence.request_timeout_s = bench.settings.timeout_s
        evidence.targets = bench.topology.targets
        evidence.failed_jobs = list(observer.failed_jobs.values())
        evidence.serving = bench.topology.serving
        evidence.singletons = bench.topology.singletons
        evidence.max_downtimes_s = bench.topology.max_downtimes_s
        evidence.health_requests = self.health_requests
        evidence.services = [each for each in observer.services.list() if meta.namespace(each) == evidence.namespace]
        evidence.nodes = observer.nodes.list()
        evidence.dependencies = bench.topology.dependencies
        evidence.baseline = self._baseline
        evidence.stall_s = observer.find_stall_s(evidence.fault_s)
        evidence.is_overloaded = observer.is_overloaded

    async def _clear_up(self, attempt: Attempt, evidence: Evidence) -> None:
        bench = self.bench
        self._has_lost_data = find_lost_data(evidence) is not None
        harmed = evidence.list_restarted() if evidence.category is Category.OUTAGE else []
        harmed += [
            pod for each in attempt.findings if each.failure.symptom in _NEED_NEW_PODS for pod in each.failure.pods
        ]
        # The trouble may be with what a step has added, and new pods of the target would not mend that.
        is_broken = bool(evidence.trouble and (bench.application.list_problems() or not bench.is_quiet(bench.calm_s)))
        if not self.repairs:
            self._trouble = evidence.trouble and f"the application was not healthy: {evidence.trouble}"
        elif (harmed or is_broken) and not self._has_lost_data:
            await repair(bench, harmed, is_broken=is_broken)
        elif not (evidence.trouble or evidence.stuck):
            bench.observer.calm.begin(max(evidence.ended_s, self._acted_s))

    async def _send_without_faults(self, is_known: Callable[[], bool]) -> list[Request]:
        """Return requests that met no fault, or none as soon as another cluster has made the comparison.

        Only a clean period is remembered, because the last fault may linger.
        """
        bench, control = self.bench, self._control or []
        for _ in range(MAX_CONTROLS):
            if self._control is not None or is_known() or await self.wait_until_healthy():
                break
            bench.say(f"  sending requests for {CONTROL_S:g} s without faults, for comparison")
            since_s = bench.now()
            if await bench.wait(is_known, CONTROL_S):
                return []
            await bench.wait_for_responses(bench.now())
            control = bench.traffic.list_since(since_s)
            self._control = None if list_failed(control) else control
        return control

    def _list_workloads(self) -> dict[str, JsonObject]:
        return {each.text: each.typed for each in self.bench.application.owners.list_workloads()}
