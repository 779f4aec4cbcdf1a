"""Runs a test scenario once for each planned fault, confirms the failures by replaying them, and groups them by
cause.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Coroutine
from typing import Any, Final

from msgspec.structs import replace

from argosy.explore.core.doubts import find_scenario_doubts
from argosy.explore.core.findings import EFFECTS, Failure, Finding, find_group, have_same_cause, subtract
from argosy.explore.core.planning import plan_points
from argosy.explore.core.points import Point
from argosy.explore.core.report import Report
from argosy.explore.learning import Learning
from argosy.explore.pool import Pool, open_pool
from argosy.explore.run.job import Job, Outcome
from argosy.explore.settings import PATIENCE_S, Settings, SetupError
from argosy.host import RealClock

MAX_REPLAYS: Final = 3
"""How often a failure is replayed before it is dismissed. Some bugs are races that the fault only makes likely."""
MAX_EARLY_REPLAYS: Final = 6
"""How many failures are replayed while their first run still waits, which halves the time until they are reported."""
MIN_PATIENCE_S: Final = 10.0
PROGRESS_INTERVAL_S: Final = 0.5


class Listener:
    """Receives progress notifications from `argosy explore`. This base class ignores them."""

    def on_note(self, text: str) -> None:
        """Handle a one-sentence status message from `argosy explore` that is meant for the user. The default does
        nothing.
        """

    def on_plan(self, report: Report) -> None:
        """Receive the report once the scenario's steps and the faults to try are known."""

    def on_progress(self, report: Report, waiting_runs: int) -> None:
        """Handle a progress update, which `argosy explore` sends twice a second with its results so far. The default
        does nothing.
        """


def explore(
    settings: Settings, listener: Listener, *, replay: Point | None = None, plan_only: bool = False
) -> Report:
    """Run a test scenario against an operator once for each planned fault, and return a report of the bugs found.

    If `replay` is given, only that fault is tried. Ctrl-C returns what was found so far. Raises SetupError if the
    scenario fails even without a fault.
    """
    report = Report(is_judged=not plan_only)
    try:
        with open_pool(settings.jobs) as pool:
            asyncio.run(_Exploration(pool, settings, listener, report).run(replay, plan_only))
    except KeyboardInterrupt:
        report.is_interrupted = True
    return report


class _Exploration:
    def __init__(self, pool: Pool, settings: Settings, listener: Listener, report: Report) -> None:
        self._pool = pool
        self._settings = settings
        self._listener = listener
        self._report = report
        self._began_s = RealClock.monotonic()
        self._learning = Learning(pool, settings, self._note)
        self.tasks = asyncio.TaskGroup()
        self._controls: dict[int | None, asyncio.Task[Outcome]] = {}
        """The runs without a fault that failures are checked against, by the step after which they linger."""
        self._suspected: list[Failure] = []
        self._confirming: list[tuple[Failure, asyncio.Event]] = []

    def _note(self, text: str) -> None:
        self._report.notes.append(text)
        self._listener.on_note(text)

    async def run(self, replay: Point | None, plan_only: bool) -> None:
        await self._learning.learn()
        self._plan(replay)
        if plan_only:
            return
        try:
            async with self.tasks:
                progress = self.tasks.create_task(self._show_progress())
                # The slow clean run rarely changes anything, so the faults need not wait for it.
                testing = self.tasks.create_task(self._test_points())
                if await self._check_slowly(testing):
                    testing.cancel()
                    await asyncio.wait([testing])
                    self._plan(replay)
                    testing = self.tasks.create_task(self._test_points())
                await testing
                for task in (progress, *self._controls.values()):
                    task.cancel()
        except ExceptionGroup as errors:
            raise _first_error(errors) from None
        finally:
            self._update_totals()

    async def _check_slowly(self, testing: asyncio.Task[None]) -> bool:
        """Check for an operator that reacts late, by running the scenario without a fault and with long pauses.

        Return True if that run changed the expected results. `testing` is the concurrent task that runs the scenario
        with faults. If that task has finished and the time budget is spent, cancel the check and return False.
        """
        checking = self.tasks.create_task(self._learning.check_slowly())
        await asyncio.wait((checking, testing), return_when=asyncio.FIRST_COMPLETED)
        remaining_s = self._began_s + self._settings.budget_s - RealClock.monotonic()
        await asyncio.wait([checking], timeout=max(0.0, remaining_s) if self._settings.budget_s else None)
        return not checking.cancel() and checking.result()

    def _plan(self, replay: Point | None) -> None:
        """Fill the report with the faults to try, planned from the fault-free runs, and discard any earlier results.

        If `replay` is given, it is the only fault to try.
        """
        baseline = self._learning.baseline
        report = self._report
        settings = self._settings
        for task in self._controls.values():
            task.cancel()
        self._controls = {}
        self._suspected = []
        if replay is not None and max(replay.step, replay.until) >= len(baseline.steps):
            raise SetupError(f"--replay {replay}: the scenario's last step is {len(baseline.steps) - 1}")
        points = [replay] if replay else plan_points(baseline)
        report.points = [point for point in points if replay or point.fault in (settings.faults or [point.fault])]
        report.steps = [str(step) for step in baseline.steps]
        report.scenario_doubts = find_scenario_doubts(baseline.traces, is_test=not settings.operator)
        report.varying_fields = baseline.list_varying_fields()
        report.results = {}
        report.findings = []
        report.is_replay = replay is not None
        report.runs_without_fault.clear()
        report.patience_s = settings.patience_s or PATIENCE_S
        if settings.budget_s and not settings.patience_s and "kopf" not in baseline.traces[0].user_agent:
            report.patience_s = min(PATIENCE_S, max(MIN_PATIENCE_S, settings.budget_s / 3))
        self._listener.on_plan(report)

    async def _show_progress(self) -> None:
        while True:
            await asyncio.sleep(PROGRESS_INTERVAL_S)
            self._update_totals()
            self._listener.on_progress(self._report, self._pool.idle)

    def _update_totals(self) -> None:
        self._report.runs = self._pool.finished
        self._report.duration_s = RealClock.monotonic() - self._began_s

    async def _test_points(self) -> None:
        async with asyncio.TaskGroup() as group:
            for point in self._report.points:
                if point not in self._report.results:
                    group.create_task(self._test(point))

    async def _test(self, point: Point) -> None:
        """Run the scenario with one fault and store the result in the report. A failure is first checked by
        `_confirm`.
        """
        early_replays: list[asyncio.Task[Outcome]] = []

        def build_job() -> Job | None:
            is_late = 0 < self._settings.budget_s < RealClock.monotonic() - self._began_s
            # The first point always runs, so that a replay works with any budget.
            return None if is_late and point != self._report.points[0] else self._build_job(point)

        def replay_early(failure: Failure) -> None:
            is_known = any(have_same_cause(failure, other) for other in self._suspected)
            if not is_known and len(self._suspected) < MAX_EARLY_REPLAYS and self._pool.max_runs > 1:
                self._suspected.append(failure)
                early_replays.append(self.tasks.create_task(self._replay(point)))
                self._start_control(failure)

        try:
            outcome = await self._pool.run(build_job, replay_early, is_urgent=False)
            if outcome is not None and outcome.error:
                outcome = await self._replay(point)
            if outcome is None:
                return
            if outcome.error:
                raise SetupError(f"the run of {point} failed twice: {outcome.error}")
            if outcome.failure is None:
                self._report.results[point] = "passed" if outcome.is_tested else "not reached"
            elif not outcome.has_fired:
                self._note_failure_without_fault(outcome.failure)
                self._report.results[point] = "not confirmed"
            else:
                is_confirmed = await self._confirm(point, outcome.failure, early_replays)
                self._report.results[point] = "failed" if is_confirmed else "not confirmed"
        finally:
            for task in early_replays:
                task.cancel()

    def _note_failure_without_fault(self, failure: Failure) -> None:
        """Record the failure of a run whose fault had not fired, and tell the user about the first of its kind."""
        if not self._report.runs_without_fault[failure.symptoms]:
            self._note(
                f"A run failed in step {failure.step} although no fault had fired: {failure.summarize()}. "
                "The operator or the scenario may have a race."
            )
        self._report.runs_without_fault[failure.symptoms] += 1

    async def _confirm(self, point: Point, failure: Failure, early_replays: list[asyncio.Task[Outcome]]) -> bool:
        """Record a run's failure as a finding, and return whether the failure was confirmed.

        It joins an existing finding with the same cause. Otherwise a replay must fail in the same way, and a
        fault-free run must not. `early_replays` are replays that have already been started.
        """
        while busy := next((done for other, done in self._confirming if have_same_cause(failure, other)), None):
            await busy.wait()
        if finding := find_group(failure, self._report.findings):
            finding.similar.append(point)
            return True
        entry = failure, asyncio.Event()
        self._confirming.append(entry)
        try:
            control = self._start_control(failure)
            for _ in range(MAX_REPLAYS):
                replay = await (early_replays.pop() if early_replays else self._replay(point))
                if replay.failure is None or not replay.is_tested or not have_same_cause(failure, replay.failure):
                    continue
                clean = await asyncio.shield(control)
                confirmed = subtract(replay.failure, [clean.failure] if clean.failure else [])
                if confirmed is not None and (finding := find_group(confirmed, self._report.findings)):
                    finding.similar.append(point)
                elif confirmed is not None:
                    self._report.findings.append(Finding(point, confirmed, replay.faults, replay.recording))
                return confirmed is not None
            return False
        finally:
            self._confirming.remove(entry)
            entry[1].set()

    def _start_control(self, failure: Failure) -> asyncio.Task[Outcome]:
        """Return the task that runs the scenario without a fault, to check whether `failure` also happens then.

        This control run waits as long as the failing run did. Failures that need the same wait share one task, which
        is started on first use.
        """
        has_waited = failure.reason == "differs" and all(item.aspect not in EFFECTS for item in failure.differences)
        step = failure.step if has_waited else None
        if step not in self._controls:
            self._controls[step] = self.tasks.create_task(self._run(replace(self._build_job(None), linger_step=step)))
        return self._controls[step]

    def _replay(self, point: Point) -> Coroutine[Any, Any, Outcome]:
        name = f"{point.fault}-{hashlib.sha256(str(point).encode()).hexdigest()[:8]}"
        return self._run(replace(self._build_job(point), recording_path=f"{self._settings.results_dir}/{name}"))

    async def _run(self, job: Job) -> Outcome:
        outcome = await self._pool.run(lambda: job)
        assert outcome is not None
        return outcome

    def _build_job(self, point: Point | None) -> Job:
        job = self._learning.job
        return replace(job, point=point, settings=replace(job.settings, patience_s=self._report.patience_s))


def _first_error(error: Exception) -> Exception:
    return _first_error(error.exceptions[0]) if isinstance(error, ExceptionGroup) else error
