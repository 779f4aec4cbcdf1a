"""Leads an exploration: learns from the clean runs, plans the points, spends the budget and saves the results."""

import asyncio
import contextlib
import math
import os
from typing import Final

from argosy._base.errors import describe_error
from argosy._base.host import RealClock
from argosy._base.verdict import Doubt
from argosy._faults.errors import SetupError
from argosy._faults.explore import checkpoint
from argosy._faults.explore.core.checks import stuck_pods
from argosy._faults.explore.core.coverage import TRIED
from argosy._faults.explore.core.doubts import writes_only_status
from argosy._faults.explore.core.overview import list_kinds
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.report import Report
from argosy._faults.explore.learning import Learning
from argosy._faults.explore.pool import Pool, open_pool
from argosy._faults.explore.settings import PATIENCE_S, Settings
from argosy._faults.explore.trials import Trials

MIN_PATIENCE_S: Final = 10.0
PROGRESS_INTERVAL_S: Final = 0.5
MIN_OVERTIME_S: Final = 120.0
OVERTIME_PATIENCES: Final = 3
"""After the budget, a failing run and its replays may wait out the patience this often."""
TIMED_OUT: Final = Doubt("The timeout ended the exploration.", "Raise --timeout, lower --budget, or resume it.")
OVERDUE: Final = Doubt(
    "Some points were stopped, because they were still running long after the budget had ended.",
    "Resume the exploration. If the machine is busy, lower --jobs.",
)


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
    report = prepare_report(settings, replay, plan_only)
    try:
        with open_pool(settings.jobs) as pool:
            asyncio.run(_Exploration(pool, settings, listener, report).run(replay, plan_only))
    except KeyboardInterrupt:
        report.is_interrupted = True
    return report


def prepare_report(settings: Settings, replay: Point | None, plan_only: bool) -> Report:
    """Return an empty report. Raises SetupError if saving it would overwrite somebody else's file."""
    report = Report(is_judged=not plan_only, is_replay=replay is not None)
    report.accepted = settings.accepted
    report.min_coverage = settings.min_coverage
    if not replay:
        report.shard = settings.shard
    if settings.results_dir and not plan_only:
        report.html_path = f"{settings.results_dir}/{'replay' if replay else 'report'}{report.shard.suffix}.html"
        _check_own_file(report.html_path, b"<title>argosy explore")
        if not replay and not settings.resumes:
            _check_own_file(checkpoint.locate(settings), b'"inputs":')
    return report


def compute_patience_s(settings: Settings, *, is_kopf: bool = False) -> float:
    """Return how long the operator may take to recover. A short budget lowers the default, except for kopf."""
    if settings.budget_s and not settings.patience_s and not is_kopf:
        return min(PATIENCE_S, max(MIN_PATIENCE_S, settings.budget_s / 3))
    return settings.patience_s or PATIENCE_S


def compute_overtime_s(patience_s: float, learning_s: float) -> float:
    """Return how long the points that have begun may go on after the budget has ended."""
    return max(MIN_OVERTIME_S, OVERTIME_PATIENCES * patience_s + learning_s)


def compute_budget_end_s(settings: Settings, deadline_s: float, overtime_s: float) -> float:
    """Return when the last point may start. That leaves it up to a third of the time until the timeout."""
    now_s = RealClock.monotonic()
    reserve_s = min(overtime_s, (deadline_s - now_s) / 3)
    return min(now_s + (settings.budget_s or math.inf), deadline_s - reserve_s)


def _check_own_file(path: str, sign: bytes) -> None:
    """Raise SetupError if a file that would be overwritten lacks the text with which an exploration's begins."""
    with contextlib.suppress(OSError), open(path, "rb") as file:
        if (beginning := file.read(4096)) and sign not in beginning:
            raise SetupError(f"{path} was not written by an exploration; move it, or use another results directory")


class _Exploration:
    def __init__(self, pool: Pool, settings: Settings, listener: Listener, report: Report) -> None:
        self._pool = pool
        self._settings = settings
        self._listener = listener
        self._report = report
        self._began_s = RealClock.monotonic()
        self._learning = Learning(pool, settings, self._note)
        self.tasks = asyncio.TaskGroup()
        self._learning_s = 0.0
        """How long the clean runs took."""
        self._budget_ends_s = math.inf
        self._deadline_s = self._began_s + (settings.timeout_s or math.inf)
        self._owed: set[Point] = set()
        """The points that run whatever the budget."""
        self._provisional: set[Point] = set()
        """The points that were started. They are provisional until the slow clean run has confirmed the baseline."""
        self._is_baseline_final = False
        self._inputs: dict[str, str] = {}
        """The digests for the checkpoint, or nothing if none is written."""

    def _note(self, text: str) -> None:
        self._report.notes.append(text)
        self._listener.on_note(text)

    async def run(self, replay: Point | None, plan_only: bool) -> None:
        try:
            async with asyncio.timeout(self._settings.timeout_s or None) as limit:
                await self._explore(replay, plan_only)
        except TimeoutError:
            if not limit.expired():
                raise
            if plan_only:
                raise SetupError("the clean runs did not finish in time; raise --timeout") from None
            self._report.time_doubt = TIMED_OUT
            self._update_totals()

    async def _explore(self, replay: Point | None, plan_only: bool) -> None:
        settings = self._settings
        if settings.results_dir and not replay and not plan_only:
            self._inputs = checkpoint.digest_inputs(settings)
        resumes = settings.resumes and self._inputs
        saved = checkpoint.load(checkpoint.locate(settings), self._inputs) if resumes else None
        await self._learning.choose_samples()
        began_s = RealClock.monotonic()
        await self._learning.learn()
        self._learning_s = RealClock.monotonic() - began_s
        if saved is not None:
            self._restore(saved)
        elif resumes:
            self._note("There is no checkpoint to resume from, so the exploration starts from the beginning.")
        self._plan(replay)
        self._start_budget()
        if plan_only:
            return
        try:
            async with self.tasks:
                progress = self.tasks.create_task(self._show_progress())
                await self._test_while_learning(replay)
                progress.cancel()
        except ExceptionGroup as errors:
            raise _first_error(errors) from None
        finally:
            self._update_totals()
            self._save()

    async def _test_while_learning(self, replay: Point | None) -> None:
        """Test the points. The slow clean run rarely changes the baseline, so they do not wait for it."""
        testing = self.tasks.create_task(self._test_points())
        settle_s = self._learning.job.settings.settle_s
        try:
            has_changed = await self._learning.check_slowly()
        except SetupError as error:
            self._note(f"With longer pauses, {describe_error(error)}")
            self._report.scenario_doubts.append(Doubt("A clean run with longer pauses failed.", "The notes say why."))
        else:
            if has_changed:
                testing.cancel()
                await asyncio.wait([testing])
                keeps_passes = self._learning.job.settings.settle_s == settle_s
                self._reopen_points(keeps_passes=keeps_passes)
                self._plan(replay)
                if not keeps_passes:
                    self._start_budget()
                testing = self.tasks.create_task(self._test_points())
            self._is_baseline_final = True
        await testing

    def _reopen_points(self, *, keeps_passes: bool) -> None:
        """Have the points that ran against a premature baseline tested again. Findings stay until then."""
        report = self._report
        open_points = {point for point in self._provisional if report.results.get(point) != "passed"}
        self._owed = {point for point in open_points if report.results.get(point) != "not reached"}
        reopened = open_points if keeps_passes else self._provisional
        for point in reopened.intersection(report.results):
            report.results[point] = "outdated"
        for finding in report.findings:
            finding.is_outdated |= finding.point in reopened
            finding.similar = [point for point in finding.similar if point not in reopened]
        report.runs_without_fault.clear()
        report.time_doubt = None
        budget = "" if keeps_passes or not self._settings.budget_s else ", with a new budget"
        self._note(f"The expected results have changed. Suspicious points are tested again first{budget}.")

    def _plan(self, replay: Point | None) -> None:
        """Fill the report with the points to test."""
        baseline = self._learning.baseline
        report = self._report
        settings = self._settings
        if replay is not None and max(replay.step, replay.until) >= len(baseline.steps):
            raise SetupError(f"--replay {replay}: the scenario's last step is {len(baseline.steps) - 1}")
        planned = [replay] if replay else [point for point in self._learning.plan() if point in report.shard]
        found = [point for finding in report.findings for point in (finding.point, *finding.similar)]
        self._owed |= {finding.point for finding in report.findings if finding.is_outdated}
        report.points = list(dict.fromkeys([*planned, *found, *sorted(self._owed, key=str)]))
        report.steps = [str(step) for step in baseline.steps]
        report.scenario_doubts = self._learning.find_doubts()
        if replay and replay.is_injected and (racy := baseline.list_varying_effects()):
            reason = f"The clean runs create or delete {racy[0]} unequally often, which can hide the finding."
            report.scenario_doubts.append(Doubt(reason, "Fix that race first, or exclude the kind with --ignore."))
        report.kinds = list_kinds(baseline.traces[0], self._learning.handling)
        report.is_operator_idle = self._learning.handling.is_idle
        report.writes_only_status = writes_only_status(baseline.traces, is_test=not settings.operator)
        report.has_stuck_pods = bool(stuck_pods.find_lasting(baseline, baseline.traces[-1]))
        report.varying_fields = baseline.list_varying_fields()
        report.patience_s = compute_patience_s(settings, is_kopf="kopf" in baseline.traces[0].user_agent)
        self._listener.on_plan(report)

    @property
    def _overtime_s(self) -> float:
        return compute_overtime_s(self._report.patience_s, self._learning_s)

    def _start_budget(self) -> None:
        self._budget_ends_s = compute_budget_end_s(self._settings, self._deadline_s, self._overtime_s)

    async def _test_points(self) -> None:
        report = self._report
        waiting = [point for point in report.points if report.results.get(point) not in TRIED]
        waiting.sort(key=lambda point: (point not in self._owed, point in report.results))
        self._owed.update(waiting[:1])  # So a replay works, and resuming makes progress, with any budget.
        trials = Trials(self._pool, self._learning, report, self.tasks, self._note)
        try:
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(trials.test(point, self._admit)) for point in waiting]
                if self._settings.budget_s and tasks[1:]:
                    await self._stop_overdue(tasks[1:])
        finally:
            trials.close()

    async def _stop_overdue(self, tasks: list[asyncio.Task[None]]) -> None:
        """Wait for points, and cancel those that outlast the overtime, as with an operator in a busy loop."""
        left_s = max(0.0, self._budget_ends_s - RealClock.monotonic()) + self._overtime_s
        for task in (await asyncio.wait(tasks, timeout=left_s))[1]:
            task.cancel()
            self._report.time_doubt = OVERDUE

    def _admit(self, point: Point) -> bool:
        """Return whether the budget lets a point start now."""
        if RealClock.monotonic() > self._budget_ends_s and point not in self._owed:
            return False
        self._provisional.add(point)
        return True

    async def _show_progress(self) -> None:
        saved = dict(self._report.results)
        while True:
            await asyncio.sleep(PROGRESS_INTERVAL_S)
            self._update_totals()
            if saved != self._report.results:
                saved = dict(self._report.results)
                self._save()
            self._listener.on_progress(self._report, self._pool.idle)

    def _update_totals(self) -> None:
        self._report.runs = self._pool.finished
        self._report.duration_s = RealClock.monotonic() - self._began_s

    def _restore(self, saved: checkpoint.Checkpoint) -> None:
        report = self._report
        report.results = dict(saved.results)
        report.findings = saved.findings
        report.effects = dict(saved.effects)
        self._provisional = saved.provisional
        for finding in report.findings:
            recording = os.path.join(self._settings.results_dir, os.path.basename(finding.recording))
            finding.recording = recording if os.path.isfile(recording) else ""
        report.refresh_results()  # Other findings may be accepted now.
        self._note(f"Resuming with the results of {len(report.results)} points.")
        if checkpoint.is_from_other_release(saved, self._inputs):
            self._note("Another release of Argosy saved them. Start again to apply this release's checks to them.")

    def _save(self) -> None:
        if not self._inputs:
            return
        report = self._report
        state = checkpoint.Checkpoint(checkpoint.FORMAT, self._inputs, list(report.results.items()), report.findings)
        state.effects = list(report.effects.items())
        if not self._is_baseline_final:
            state.provisional = self._provisional
        try:
            checkpoint.save(checkpoint.locate(self._settings), state)
        except OSError as error:
            self._inputs = {}
            self._note(f"The results cannot be saved for resuming: {describe_error(error)}")


def _first_error(error: Exception) -> Exception:
    return _first_error(error.exceptions[0]) if isinstance(error, ExceptionGroup) else error
