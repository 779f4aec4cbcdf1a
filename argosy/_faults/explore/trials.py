"""Tests single points: runs them, confirms their failures by replaying them, and groups those by cause."""

import asyncio
import hashlib
from collections.abc import Callable, Coroutine
from typing import Any, Final

from msgspec.structs import replace

from argosy._base.tasks import background
from argosy._faults.explore.core.coverage import Result
from argosy._faults.explore.core.findings import EFFECTS, Failure, Finding, find_group, have_same_cause, subtract
from argosy._faults.explore.core.identity import identify
from argosy._faults.explore.core.overview import is_vacuous
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.report import Report
from argosy._faults.explore.core.trace import Ref
from argosy._faults.explore.learning import Learning
from argosy._faults.explore.pool import Pool
from argosy._faults.explore.run.job import Job, Outcome
from argosy._faults.report.ids import merge_ids

MAX_REPLAYS: Final = 3
"""How often a failure is replayed before it is dismissed. Some bugs are races that the fault only makes likely."""
MAX_EARLY_REPLAYS: Final = 6
"""How many failures are replayed while their first run still waits, which halves the time until they are reported."""
MAX_ERROR_NOTES: Final = 3


class Trials:
    """Tests points against one baseline, and stores the results in the report."""

    def __init__(
        self, pool: Pool, learning: Learning, report: Report, tasks: asyncio.TaskGroup, note: Callable[[str], None]
    ) -> None:
        self._pool = pool
        self._learning = learning
        self._report = report
        self.tasks = tasks
        self._note = note
        self._controls: dict[int | None, asyncio.Task[Outcome]] = {}
        """The runs without a fault that failures are checked against, by the step after which they linger."""
        self._suspected: list[Failure] = []
        self._confirming: list[tuple[Failure, asyncio.Event]] = []
        self._errors = self._unconfirmed = 0
        self._racy_fields: set[tuple[Ref, str]] = set()

    def close(self) -> None:
        """End the control runs that no failure needed."""
        for task in self._controls.values():
            task.cancel()

    async def test(self, point: Point, may_start: Callable[[Point], bool]) -> None:
        """Test a point if `may_start` allows it when its turn comes."""
        early_replays: list[asyncio.Task[Outcome]] = []

        def build_job() -> Job | None:
            return self._build_job(point) if may_start(point) else None

        def replay_early(failure: Failure) -> None:
            is_known = any(have_same_cause(failure, other) for other in self._suspected)
            if not is_known and len(self._suspected) < MAX_EARLY_REPLAYS and self._pool.max_runs > 1:
                self._suspected.append(failure)
                early_replays.append(self.tasks.create_task(self._replay(point)))
                self._start_control(point, failure)

        try:
            outcome = await self._learning.run(build_job, replay_early, is_urgent=False)
            if outcome is not None and outcome.error:
                outcome = await self._learning.run(lambda: self._build_job(point))
            # A finding may fail only one of its replays, so a single pass does not show that it is fixed.
            if self._report.is_replay and point.is_injected:
                for _ in range(MAX_REPLAYS - 1):
                    if outcome is not None and outcome.is_tested and not (outcome.failure or outcome.error):
                        repeat = await self._run(self._build_job(point))
                        outcome = repeat if repeat.error or (repeat.failure and repeat.has_fired) else outcome
            if outcome is not None and outcome.failure and not outcome.has_fired:
                # A race has kept the run from getting to its fault, which is still untested.
                self._remember_race(outcome)
                again = await self._learning.run(build_job)
                if again is not None and not again.error:
                    self._note_failure_without_fault(outcome.failure)
                    outcome = again
            if outcome is not None:
                is_idle = self._report.is_operator_idle or is_vacuous(point, self._report.kinds)
                if is_idle and not outcome.has_effect and not outcome.failure:
                    outcome = replace(outcome, is_tested=False, has_effect=None)
                if outcome.has_effect is not None:
                    self._report.effects[point] = outcome.has_effect
                self._store(point, await self._judge(point, outcome, early_replays))
        finally:
            for task in early_replays:
                task.cancel()

    def _store(self, point: Point, result: Result) -> None:
        """Store a result. It replaces the finding that the point had against an earlier baseline."""
        report = self._report
        for finding in [item for item in report.findings if item.is_outdated and item.point == point]:
            if result != "error":
                report.findings.remove(finding)
            if result not in ("error", "failed", "accepted"):
                self._note(f"Withdrawn, because it does not recur with more time: {finding.failure.summarize()}.")
        report.results[point] = result
        if result == "accepted":  # Its digest may have revealed that an earlier finding's symptoms are accepted.
            report.refresh_results()

    async def _judge(self, point: Point, outcome: Outcome, early_replays: list[asyncio.Task[Outcome]]) -> Result:
        if outcome.error:
            return self._note_error(f"The run of {point}", outcome)
        if (failure := outcome.failure) is None:
            return "passed" if outcome.is_tested else "not reached"
        if not outcome.has_fired:
            self._note_failure_without_fault(failure)
            return "not confirmed"
        while busy := next((done for other, done in self._confirming if have_same_cause(failure, other)), None):
            await busy.wait()
        if finding := self._join_finding(point, failure):
            return self._report.result_of(finding)
        entry = failure, asyncio.Event()
        self._confirming.append(entry)
        try:
            return await self._confirm(point, failure, early_replays)
        finally:
            self._confirming.remove(entry)
            entry[1].set()

    def _remember_race(self, outcome: Outcome) -> None:
        found = outcome.failure.differences if outcome.failure and not outcome.has_fired else ()
        self._racy_fields |= {(item.target, item.path) for item in found if item.aspect == "field"}

    def _note_error(self, run: str, outcome: Outcome) -> Result:
        self._errors += 1
        if self._errors <= MAX_ERROR_NOTES:
            self._note(f"{run} failed twice: {outcome.error}")
        return "error"

    def _note_failure_without_fault(self, failure: Failure) -> None:
        """Record the failure of a run whose fault had not fired, and tell the user about the first of its kind."""
        if not self._report.runs_without_fault[failure.symptoms]:
            self._note(
                f"A run failed in step {failure.step} although no fault had fired: {failure.summarize()}. "
                "The operator or the scenario may have a race."
            )
        self._report.runs_without_fault[failure.symptoms] += 1

    async def _confirm(self, point: Point, failure: Failure, early_replays: list[asyncio.Task[Outcome]]) -> Result:
        """Record a finding if a replay fails in the same way and a run without a fault does not."""
        control = self._start_control(point, failure)
        for _ in range(MAX_REPLAYS):
            replay = await (early_replays.pop() if early_replays else self._replay(point))
            if replay.error:
                return self._note_error(f"The replay of {point}", replay)
            self._remember_race(replay)
            if replay.failure is None or not replay.is_tested or not have_same_cause(failure, replay.failure):
                continue
            clean = await background.shield(control) if control else Outcome()
            if clean.error:
                return self._note_error(f"The run without a fault that should confirm {point}", clean)
            confirmed = subtract(replay.failure, [clean.failure] if clean.failure else [])
            if confirmed is None:
                break
            finding = self._join_finding(point, confirmed)
            if finding is None:
                finding = Finding(point, confirmed, replay.faults, replay.recording, timeline=replay.timeline)
                finding.id = identify(point, confirmed)
                self._report.findings.append(finding)
            return self._report.result_of(finding)
        # A known race must not make the exploration inconclusive whenever its replays happen to pass.
        if self._report.accepts(own_id := identify(point, failure)):
            return "accepted"
        if self._unconfirmed < MAX_ERROR_NOTES:
            self._note(f"The run of {point} failed, but that was not confirmed: {failure.summarize()} (ID {own_id}).")
        self._unconfirmed += 1
        return "not confirmed"

    def _join_finding(self, point: Point, failure: Failure) -> Finding | None:
        """Add a point to the finding with the same cause, if there is one. An accepted one hides no new symptom."""
        report = self._report
        own_id = identify(point, failure)
        current = [item for item in report.findings if not item.is_outdated and item.point.check == point.check]
        finding = find_group(failure, (item for item in current if report.accepts(item.id) == report.accepts(own_id)))
        if finding is not None:
            if point.last and replace(point, last=False, nth=finding.point.nth) == finding.point:
                finding.point, point = point, finding.point  # A replay that counts writes may hit another one.
            finding.similar.append(point)
            if own_id != finding.id or finding.variants:
                finding.variants = sorted({*(finding.variants or [finding.id]), own_id})
            finding.id = merge_ids([finding.id, own_id])
        return finding

    def _start_control(self, point: Point, failure: Failure) -> asyncio.Task[Outcome] | None:
        """Return the task that runs the scenario without a fault, or None if the point itself has no fault.

        This control run waits as long as the failing run did. Failures that need the same wait share one task.
        """
        if point.check == "clean-run":
            return None
        has_waited = failure.reason == "differs" and all(item.aspect not in EFFECTS for item in failure.differences)
        step = failure.step if has_waited or failure.is_recurring_error else None
        task = self._controls.get(step)
        if task is None or (task.done() and task.result().error):
            job = replace(self._build_job(None), linger_step=step)
            self._controls[step] = self.tasks.create_task(self._run(job))
        return self._controls[step]

    def _replay(self, point: Point) -> Coroutine[Any, Any, Outcome]:
        job = self._build_job(point)
        name = f"{point.fault}-{hashlib.sha256(str(point).encode()).hexdigest()[:8]}"
        return self._run(replace(job, recording_path=f"{job.settings.results_dir}/{name}"))

    async def _run(self, job: Job) -> Outcome:
        """Perform a run, and repeat it once if it breaks down."""
        outcome = await self._learning.run(lambda: job)
        if outcome is not None and outcome.error:
            outcome = await self._learning.run(lambda: job)
        assert outcome is not None
        return outcome

    def _build_job(self, point: Point | None) -> Job:
        job = self._learning.job
        if point is not None and point.is_injected:  # The other checks would blame a racy field on their change.
            job = replace(job, racy_fields=set(self._racy_fields))
        return replace(job, point=point, settings=replace(job.settings, patience_s=self._report.patience_s))
