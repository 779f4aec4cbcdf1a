"""Runs a scenario without faults to learn what it leads to, and explains why if that does not work."""

import asyncio
import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from argosy._base.verdict import Doubt
from argosy._faults.errors import SetupError
from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.checks import logs
from argosy._faults.explore.core.checks.clean_run import (
    describe_work,
    find_clean_doubts,
    list_rejections,
    plan_clean_points,
)
from argosy._faults.explore.core.checks.kopf_handlers import find_abandoned_handlers
from argosy._faults.explore.core.checks.planning import plan_checks
from argosy._faults.explore.core.doubts import find_scenario_doubts
from argosy._faults.explore.core.findings import Failure
from argosy._faults.explore.core.handling import Handling, assess
from argosy._faults.explore.core.planning import plan_points
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.trace import READS, Trace
from argosy._faults.explore.pool import Pool
from argosy._faults.explore.references import SLOW_SETTLE_S, References
from argosy._faults.explore.run.job import Job, Outcome
from argosy._faults.explore.selection import Selection
from argosy._faults.explore.settings import Settings, identify

MAX_DESCRIBED_STEPS: Final = 12
MAX_LISTED: Final = 5
_NOT_FOUND: Final = ("code 126", "code 127")
_CRASH: Final = re.compile(r"^(panic: |fatal error: |[\w.]+(Error|Exception)\b)", re.MULTILINE)
_ABOUT_ACCESS: Final = re.compile(r"kube.?config|in.?cluster|KUBERNETES_|serviceaccount|connect|ConfigExc", re.I)


class Learning:
    """Runs a scenario without faults to learn its expected results, which are stored in `baseline`.

    After `learn`, `job` is the template for the runs that inject faults.
    """

    baseline: Baseline
    handling: Handling

    def __init__(self, pool: Pool, settings: Settings, note: Callable[[str], None]) -> None:
        self._pool = pool
        self._note = note
        self.job = Job(settings=settings)
        self._runs = 0
        self._references: dict[str, References] = {}
        """The reference runs by baseline file, since a point may outlast the baseline that it began with."""

    async def choose_samples(self) -> None:
        """Leave out those of a project's samples and placeholders that do not work."""

        async def run(settings: Settings) -> Outcome:
            outcome = await self._pool.run(lambda: Job(settings=settings, is_trial=True))
            assert outcome is not None
            return outcome

        self.job = replace(self.job, settings=await Selection(self.job.settings, run, self._note).choose())

    async def learn(self) -> None:
        """Run the scenario three times without faults to learn its expected results. Raises SetupError unless the
        runs pass and agree.
        """
        first = await self._run_first()
        is_refused = any(call.step > 0 for call in list_rejections(first.calls))
        is_failing = any(step > 0 for step in logs.find_suspicious_steps(first).values())
        is_active = is_refused or is_failing or any(call.is_change for call in first.calls)
        if not is_active and not self.job.settings.has_only_crashes:
            if not self._wait_longer():
                raise SetupError(_explain_idle_operator(first))
            await self.learn()
            return
        self.job = replace(
            self.job, restless=first.restless, is_isolated=bool(first.ports) and self._pool.max_runs > 1
        )
        outcomes = await asyncio.gather(self._run(), self._run())
        have_passed = all(outcome.trace and not outcome.failure for outcome in outcomes)
        if have_passed and not _all_agree(first, outcomes, self.job) and self._wait_longer():
            await self.learn()
            return
        if self._pool.max_runs > 1 and not _all_agree(first, outcomes, self.job):
            ports = () if self.job.settings.is_offline else first.ports  # Such runs never share a network.
            reason = f"listens on port {min(ports)}" if ports else "behaves differently in parallel runs"
            self.job = replace(self.job, is_isolated=False)
            serial = [await self._run(), await self._run()]
            if ports or _all_agree(first, serial, self.job):
                self._note(f"The operator {reason}, so only one run takes place at a time.")
                self._pool.max_runs = 1
            outcomes = (serial[0], serial[1])
        later = [require_trace(outcome, "passed once but then failed", self.job.settings) for outcome in outcomes]
        self._adopt([first, *later])
        for how in dict.fromkeys(first.restarts):
            self._note(f"Even without a fault, the operator {how}. It is restarted, as the kubelet would do.")
        for message in first.refusals:
            self._note(f"RBAC denies a request even without a fault: {message}")
        for message in dict.fromkeys(first.skipped):
            self._note(f"The scenario goes on without a write: {message}")
        for index, step in enumerate(first.steps[:MAX_DESCRIBED_STEPS]):
            if work := describe_work(first, index):
                self._note(f"In step {index} ({step}), the operator {work}.")
        for doubt in (*find_clean_doubts(self.baseline), *self.handling.doubts):
            self._note(doubt.reason)
        for text in self.handling.unhandled.values():
            self._note(text)

    @property
    def _has_assertions(self) -> bool:
        """Whether the scenario itself says which states are right."""
        return any(action.verb == "test" or action.checks for action in self.job.settings.actions)

    def plan(self) -> list[Point]:
        """Return the selected points, the most promising first."""
        settings = self.job.settings
        checks = plan_clean_points(self.baseline, has_assertions=self._has_assertions)
        checks += [
            Point("panic", settings.creating_steps, resource=kind.lower(), namespace=namespace, name=name)
            for kind, namespace, name in map(identify, settings.crashing)
        ]
        if checks and find_scenario_doubts(self.baseline.traces, is_test=not settings.operator):
            return checks  # They say why the operator does nothing, and every other point would pass.
        futile = self.handling.hindered.intersection(self.handling.unhandled)
        others = plan_checks(self.baseline, has_upgrade=bool(settings.upgrade_from))
        checks += [point for point in others if point.check != "spec" or point.resource not in futile]
        points = plan_points(self.baseline, checks, has_scripts=any(action.command for action in settings.actions))
        return [point for point in points if point.is_selected(settings.faults)]

    def find_doubts(self) -> list[Doubt]:
        """Return the reasons why the clean runs do not exercise the operator."""
        if self.job.settings.has_only_crashes:
            return [Doubt("Nothing else was tested, because the samples crash the operator.", "Add one that works.")]
        doubts = find_scenario_doubts(self.baseline.traces, is_test=not self.job.settings.operator)
        if problem := _find_disagreement(self.baseline):
            remedy = "The operator may have a race. Use other samples, or exclude the kind with --ignore."
            doubts.append(Doubt(f"The clean runs disagree: {problem}.", remedy))
        if self._has_assertions:
            return doubts
        if self.job.settings.directory:  # Only a project's samples are known to be meant to work.
            doubts += find_abandoned_handlers(self.baseline.traces[-1])
        return doubts + find_clean_doubts(self.baseline) + self.handling.doubts

    async def run(
        self,
        build_job: Callable[[], Job | None],
        on_suspicion: Callable[[Failure], None] = lambda _failure: None,
        *,
        is_urgent: bool = True,
    ) -> Outcome | None:
        """Test a point as `Pool.run` does, with any further runs that it must be compared with."""
        started: list[tuple[References, Job, Job]] = []

        def build_first() -> Job | None:
            job = build_job()
            if job is None or (references := self._references.get(job.baseline_file)) is None:
                return job
            first = references.choose_first_run(job)
            started.append((references, job, first))
            return first

        outcome = await self._pool.run(build_first, on_suspicion, is_urgent=is_urgent)
        if outcome is None or not started:
            return outcome
        references, job, first = started[0]
        return await references.finish(job, first, outcome, on_suspicion)

    def _wait_longer(self) -> bool:
        """Give the operator more time, by raising to `SLOW_SETTLE_S` how long the cluster must be idle before a
        scenario step ends.

        Return True if the setting was raised, and False if it was already at least that high.
        """
        if self.job.settings.settle_s >= SLOW_SETTLE_S:
            return False
        self._note(f"The operator may need more time; trying again with --settle {SLOW_SETTLE_S:g}s.")
        self.job = replace(self.job, settings=replace(self.job.settings, settle_s=SLOW_SETTLE_S))
        return True

    async def check_slowly(self) -> bool:
        """Run the scenario without a fault but with long pauses after each step, to catch an operator that reacts
        late.

        If the outcome differs from the baseline, update the baseline and return True.
        """
        settings = self.job.settings
        slow_job = replace(settings, settle_s=max(SLOW_SETTLE_S, settings.settle_s))
        slow = require_trace(await self._run(slow_job), "passed three times but then failed", settings)
        if slow.restless <= self.baseline.restless and _agrees(self.baseline, slow):
            return False
        self.job = replace(self.job, restless=slow.restless | self.baseline.restless)
        if slow.longest_pause_s < 0.8 * settings.settle_s:
            self._adopt([*self.baseline.traces, slow])
            return True
        settle_s = round(1.2 * slow.longest_pause_s + 0.5, 1)
        self._note(f"The operator acts after {slow.longest_pause_s:.1f} s of silence; using --settle {settle_s:g}s.")
        self.job = replace(self.job, settings=replace(settings, settle_s=settle_s))
        outcomes = await asyncio.gather(self._run(), self._run())
        self._adopt([slow, *(require_trace(each, "passed before but then failed", settings) for each in outcomes)])
        return True

    async def _run_first(self) -> Trace:
        outcome = await self._run()
        settings = self.job.settings
        failure = outcome.failure if outcome.failure and outcome.failure.reason == "exit" else None
        if failure and settings.operator and settings.actions and settings.actions[0].verb == "run":
            # The operator may need the CRDs that the script installs.
            self.job = replace(self.job, starts_late=True)
            late = await self._run()
            outcome = late if late.trace and late.trace.steps and not late.failure else outcome
        elif failure and 0 < failure.step <= settings.creating_steps and any(map(logs.is_panic, failure.output)):
            self._note("The operator panics on the samples, so each is only tested alone.")
            samples = [obj for action in settings.actions[: settings.creating_steps] for _, obj in action.objects]
            settings = replace(settings, actions=[], creating_steps=0, crashing=[*settings.crashing, *samples])
            self.job = replace(self.job, settings=settings)
            outcome = await self._run()
        trace = require_trace(outcome, "fails", settings)
        if not trace.steps:
            raise SetupError("the test starts no operator; start it with `cluster.spawn`")
        return trace

    async def _run(self, settings: Settings | None = None) -> Outcome:
        self._runs += 1
        job = replace(
            self.job, settings=settings or self.job.settings, baseline_file="", revision_offset=7 * self._runs
        )
        outcome = await self._pool.run(lambda: job)
        assert outcome is not None
        return outcome

    def _adopt(self, traces: Sequence[Trace]) -> None:
        settings = self.job.settings
        self.baseline = Baseline(traces, settings.ignored)
        # A project's samples were not written to be repeatable, and their other objects can still reveal bugs.
        is_usable = settings.directory and (self.baseline.shared_steps >= 2 or settings.has_only_crashes)
        if (problem := _find_disagreement(self.baseline)) and not is_usable:
            raise SetupError(
                f"the clean runs disagree: {problem}. Make the scenario repeatable, raise --settle if the operator "
                "was not finished, or exclude a kind with --ignore"
            )
        # A script or a test can check what the cluster does not show.
        is_checked = self._has_assertions or any(action.command for action in settings.actions)
        is_project = bool(settings.directory)
        self.handling = Handling() if is_checked else assess(self.baseline, settings.workload, is_project=is_project)
        path = f"{self._pool.directory}/baseline-{self._runs}.json"
        Path(path).write_bytes(msgspec.json.encode(traces))
        self.job = replace(self.job, baseline_file=path)
        self._references[path] = References(self._pool, self.baseline)


def _agrees(baseline: Baseline, trace: Trace) -> bool:
    """Return whether a fault-free run has the baseline's expected objects after every step of the scenario."""
    indexes = [(baseline.match_step(index, step, trace), step) for index, step in enumerate(trace.steps)]
    differs = any(baseline.compare(index, step.objects, trace) for index, step in indexes if index is not None)
    return not differs and not baseline.find_extra_effects(trace, None)


def _all_agree(first: Trace, outcomes: Sequence[Outcome], job: Job) -> bool:
    traces = [outcome.trace for outcome in outcomes if outcome.trace and not outcome.failure]
    if len(traces) < len(outcomes):
        return False
    return job.settings.has_only_crashes or not _find_disagreement(Baseline([first, *traces], job.settings.ignored))


def _find_disagreement(baseline: Baseline) -> str:
    """Return why the fault-free runs differ too much to serve as a baseline, or an empty string if they agree well
    enough.
    """
    if unstable := baseline.list_unstable_objects():
        return f"only some of them end with {', '.join(unstable[:MAX_LISTED])}"
    if baseline.shared_steps < 2:
        return "the scenario's first write differs between them"
    return ""


def require_trace(outcome: Outcome, what_happened: str, settings: Settings) -> Trace:
    """Return the trace of a fault-free scenario run. Raises SetupError with the reason if the run failed."""
    failure = outcome.failure
    trace = outcome.trace
    if trace is None:
        raise SetupError(outcome.error)
    if failure is None:
        return trace
    where = f" in step {failure.step} ({trace.steps[failure.step]})" if failure.step < len(trace.steps) else ""
    lines = [f"the scenario {what_happened} without any fault{where}: {failure.detail}"]
    lines += [f"    {line}" for line in (*failure.output, *trace.refusals)]
    raise SetupError("\n".join(filter(None, [*lines, _suggest_remedy(failure, trace, settings)])))


def _suggest_remedy(failure: Failure, trace: Trace, settings: Settings) -> str:
    has_exited = failure.reason == "exit"
    output = "\n".join(failure.output)
    if has_exited and failure.detail.endswith(_NOT_FOUND):
        return "Check the command of --operator. It runs in a shell, in the project's or the current directory."
    if has_exited and any(line.startswith("ModuleNotFoundError") for line in failure.output):
        return "Install the operator's dependencies, for example into .venv in its project."
    if has_exited and failure.detail.endswith("code 0") and trace.calls:
        return f"The operator was restarted {len(trace.restarts)} times. It must keep running in the foreground."
    if failure.reason == "scenario" or trace.calls:
        is_at_start = has_exited and failure.step == 0
        return "If the operator needs CRDs or other objects to start, pass them with --setup." if is_at_start else ""
    if _CRASH.search(output) and not _ABOUT_ACCESS.search(output):
        return "The operator crashes before it sends a request. Check its command, its build and its environment."
    if settings.workload is not None:
        return (
            f"The operator has sent no request. Check that `{settings.operator}` starts and stays in the foreground. "
            "--operator changes that command, and --save writes the file for `arguments` and `environment`."
        )
    remedy = "pass a DIRECTORY that has its Deployment"
    if settings.directory:
        remedy = "add its Deployment to `manifests` in the file that --save writes"
    return (
        'The operator must run in the foreground and use $KUBECONFIG, as in `--kubeconfig "$KUBECONFIG"`. '
        f"If it works only in a pod, {remedy}."
    )


def _explain_idle_operator(trace: Trace) -> str:
    read = sorted({call.target.resource for call in trace.calls if call.verb in READS})
    lines = [f"the operator changes nothing during the scenario; it only reads {', '.join(read) or 'Leases'}"]
    lines += [
        f"    {message}"
        for message in (*dict.fromkeys(trace.skipped), *trace.refusals, *trace.logged_errors[-MAX_LISTED:])
    ]
    lines.append(
        "Check that it watches the scenario's namespace. If the samples name or select other objects, pass those "
        "with --setup. If it is slow to react, raise --settle."
    )
    return "\n".join(lines)
