"""Leads the exploration of Go suites: runs each without faults, then in rounds with them, and confirms failures."""

import asyncio
import hashlib
import io
import math
import os
import signal
import tempfile
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from argosy._base.errors import describe_error
from argosy._base.files import atomic_file
from argosy._base.host import RealClock
from argosy._base.tasks import background
from argosy._base.verdict import Doubt
from argosy._diagnosis.recording import log_files
from argosy._faults.errors import SetupError
from argosy._faults.explore import checkpoint, explorer
from argosy._faults.explore.core.coverage import TRIED, Result
from argosy._faults.explore.core.findings import Finding
from argosy._faults.explore.core.identity import identify
from argosy._faults.explore.core.points import SUITE_ROUNDS, Point, describe_point
from argosy._faults.explore.core.report import Report
from argosy._faults.explore.gotest import overlay
from argosy._faults.explore.gotest.baseline import MAX_RESTARTS, Baseline, Obstacle, find_obstacle, learn
from argosy._faults.explore.gotest.confirmation import (
    CannotIsolate,
    Confirmation,
    Confirmed,
    Unconfirmed,
    find_likely_series,
)
from argosy._faults.explore.gotest.explanation import quote_failure, read_ending
from argosy._faults.explore.gotest.packages import Go, Suite, digest_sources, find_suites
from argosy._faults.explore.gotest.plans import DEFAULT_FAULTS, Plan, count_rounds, plan_points
from argosy._faults.explore.gotest.runner import Runner, prepare_environment
from argosy._faults.explore.gotest.transcript import FRAME, Name, Transcript, remove_markers
from argosy._faults.explore.settings import Settings
from argosy._faults.report.ids import PART_CHARS

NO_RESULT_REMEDY: Final = (
    "Read the messages of any unconfirmed failures. A test must leave the controller time to retry, as Gomega's "
    "Eventually does, and must pass reliably."
)
UNFINISHED: Final = "the exploration ended before its cause was found"


@dataclass(frozen=True)
class Selection:
    """The packages to test, as patterns of `go test` that are relative to `Settings.directory`."""

    patterns: list[str]
    tags: str = ""


def explore(
    settings: Settings, selection: Selection, listener: explorer.Listener, *, replay: Point | None, plan_only: bool
) -> Report:
    """Run Go suites with faults on their managers' requests, and return a report. Raises SetupError.

    If `replay` is given, only that point is tried. Ctrl-C returns what was found so far.
    """
    report = explorer.prepare_report(settings, replay, plan_only)
    report.checks = ("faults",)
    report.no_result_remedy = NO_RESULT_REMEDY
    report.patience_s = explorer.compute_patience_s(settings)
    go = Go(selection.tags)
    with tempfile.TemporaryDirectory(prefix="argosy-", ignore_cleanup_errors=True) as directory:
        try:
            asyncio.run(_Exploration(go, Path(directory), settings, listener, report).run(selection, replay))
        except KeyboardInterrupt, asyncio.CancelledError:
            report.is_interrupted = True
    return report


def find_unfired_faults(report: Report) -> list[Doubt]:
    """Return a doubt for each fault that never fired in a package."""
    results: dict[tuple[str, str], set[str]] = {}
    for point in report.points:
        results.setdefault((point.package, point.fault), set()).add(report.results.get(point, "not run"))
    return [
        Doubt(
            f"No fault fired in {package}: `{fault}` hit no request of a test that passes without faults.",
            "The manager must make the same requests in each run, and make them before the tests end.",
        )
        for (package, fault), found in results.items()
        if found == {"not reached"}
    ]


def _narrow(point: Point, name: Name) -> Point:
    """Return the point of one test that failed in a round."""
    return Point(point.fault, 0, package=point.package, test=name.test, spec=name.spec)


class _Exploration:
    def __init__(
        self, go: Go, directory: Path, settings: Settings, listener: explorer.Listener, report: Report
    ) -> None:
        self._go = go
        self._directory = directory
        self._settings = settings
        self._listener = listener
        self._report = report
        self._began_s = RealClock.monotonic()
        self._runners: dict[str, Runner] = {}
        self._baselines: dict[str, Baseline] = {}
        self._obstacles: list[tuple[Suite, Obstacle]] = []
        self._learning_s = 0.0
        """How long the slowest suite took without faults."""
        self._examined: set[tuple[Point, tuple[str, str] | None]] = set()
        """Each test whose failure was examined, with the series that was suspected first."""
        self._inputs: dict[str, str] = {}
        """The digests for the checkpoint, or nothing if none is written."""

    def _note(self, text: str) -> None:
        self._report.notes.append(text)
        self._listener.on_note(text)

    def _leave_out(self, text: str) -> None:
        self._report.omissions.append(text)
        self._listener.on_note(text)

    async def run(self, selection: Selection, replay: Point | None) -> None:
        task = asyncio.current_task()
        assert task is not None
        for number in (signal.SIGTERM, signal.SIGHUP):  # The suites have their own sessions, and would live on.
            if signal.getsignal(number) is not signal.SIG_IGN:
                asyncio.get_running_loop().add_signal_handler(number, task.cancel)
        try:
            async with asyncio.timeout(self._settings.timeout_s or None) as limit:
                await self._prepare(selection, replay)
                if self._report.is_judged:
                    await self._test_points()
        except TimeoutError:
            if not limit.expired():
                raise
            if not self._report.is_judged:
                raise SetupError("the clean runs did not finish in time; raise --timeout") from None
            self._report.time_doubt = explorer.TIMED_OUT
        finally:
            self._report.duration_s = RealClock.monotonic() - self._began_s

    async def _prepare(self, selection: Selection, replay: Point | None) -> None:
        """Compile the suites, run them without faults, and fill the report with the points to test."""
        settings, report, root = self._settings, self._report, Path(self._settings.directory)
        await self._go.check(root)
        suites = await find_suites(self._go, root, selection.patterns)
        if replay and all(suite.path != replay.package for suite in suites):
            raise SetupError(f"--replay {replay}: --go-test does not select the package {replay.package}")
        if report.is_judged and not replay:
            self._resume(selection, suites)
        environment = prepare_environment(self._directory, settings, self._go.environment)
        planned = []
        for suite in suites:
            if replay and suite.path != replay.package:
                continue
            obstacle = find_obstacle(suite, suites) or await self._compile(suite, environment)
            if not obstacle and not (replay and replay.test):
                obstacle = (await self._learn(suite.path)).obstacle
            points = [] if obstacle else [replay] if replay else self._plan(suite.path)
            if not points:
                self._obstacles.append((suite, obstacle or self._explain_idleness(suite.path)))
            planned += points
        self._report_obstacles(has_points=bool(planned))
        # Every package gets its first round before any gets its second.
        planned = sorted((point for point in planned if point in report.shard), key=lambda point: point.step)
        report.points = [point for point in planned if report.results.get(point) != "failed"]
        report.points += [point for point in report.results if point.test]
        if report.points:
            self._listener.on_plan(report)

    async def _compile(self, suite: Suite, environment: dict[str, str]) -> Obstacle | None:
        self._listener.on_note(f"Compiling the tests of {suite.path}.")
        binary = self._directory / f"{len(self._runners)}-{suite.package.name}.test"
        if problem := await overlay.compile_suite(self._go, suite, binary):
            return Obstacle(Doubt(f"{suite.path} {problem}\n", "Its tests did not run."))
        self._runners[suite.path] = Runner(suite, binary, environment, self._report.patience_s, self._count_run)
        return None

    def _count_run(self) -> None:
        self._report.runs += 1

    async def _learn(self, path: str) -> Baseline:
        if path not in self._baselines:
            self._listener.on_note(f"Running the tests of {path} without faults.")
            began_s = RealClock.monotonic()
            baseline = self._baselines[path] = await learn(self._runners[path])
            self._learning_s = max(self._learning_s, RealClock.monotonic() - began_s)
            for name, message in baseline.failed.items():
                self._leave_out(f'Set aside "{name}" of {path}, because it fails without faults: {message}')
            if count := len(baseline.transcript.blocked):
                self._leave_out(f"Ginkgo skips the specs of {path} that are ordered after those: {count} in all.")
        return self._baselines[path]

    def _plan(self, path: str) -> list[Point]:
        baseline = self._baselines[path]
        checked = baseline.transcript.list_checked_requests(baseline.passed)
        if not any(
            request.is_applied and (request.is_write or "lag" in self._settings.faults) for request in checked
        ):
            return []
        points = plan_points(path, self._settings.faults or DEFAULT_FAULTS, baseline.transcript.requests)
        writes = [request for request in baseline.transcript.requests if request.is_write and request.is_applied]
        passed = len(baseline.passed.intersection(baseline.groups))
        self._note(f"{path} without faults: tests passed: {passed}, writes of the manager: {len(writes)}.")
        if (rounds := count_rounds(len(writes))) < SUITE_ROUNDS and self._settings.faults != ["lag"]:
            self._leave_out(f"{path} makes many writes, so each fault hits only {rounds} in {SUITE_ROUNDS} of them.")
        return points

    def _explain_idleness(self, path: str) -> Obstacle:
        request = "watch" if self._settings.faults == ["lag"] else "write"
        reason = (
            f"No request of {path} was marked, so no fault can fire: "
            f"its manager makes no {request} during a test that passes."
        )
        remedy = (
            "Tests must start the manager and wait for it. Their own requests and calls of Reconcile get no faults. "
            "If the controller does write, make its client from the manager's `GetConfig()`."
        )
        return Obstacle(Doubt(reason, remedy), is_ordinary=not self._baselines[path].failed)

    def _report_obstacles(self, *, has_points: bool) -> None:
        """Make the result inconclusive for each package that was not tested, unless it has nothing to test."""
        with_tests = [item for item in self._obstacles if item[0].has_test_files or item[0].is_named]
        for suite, obstacle in with_tests or self._obstacles:
            if not has_points or suite.is_named or not obstacle.is_ordinary:
                self._report.scenario_doubts.append(obstacle.doubt)
            if has_points and (suite.has_test_files or suite.is_named):  # A finding would hide the doubt.
                self._leave_out(f"Not tested: {obstacle.doubt.reason.strip()}")
        self._report.is_operator_idle = not has_points
        if not has_points and not self._report.is_judged:
            raise SetupError("\n".join(f"{doubt.reason} {doubt.remedy}" for doubt in self._report.scenario_doubts))

    async def _test_points(self) -> None:
        settings, report = self._settings, self._report
        overtime_s = explorer.compute_overtime_s(report.patience_s, self._learning_s)
        budget_ends_s = explorer.compute_budget_end_s(
            settings, self._began_s + (settings.timeout_s or math.inf), overtime_s
        )
        waiting = [point for point in report.points if report.results.get(point) not in TRIED]
        progress = background.spawn(self._show_progress(), "explore-progress")
        try:
            for index, point in enumerate(waiting):
                # The first point starts whatever the budget, so that resuming makes progress.
                left_s = budget_ends_s - RealClock.monotonic()
                if index and left_s < 0:
                    break
                is_limited = settings.budget_s and not report.is_replay
                async with asyncio.timeout(left_s + overtime_s if is_limited else None):
                    await (self._replay(point) if point.test else self._test_round(point))
        except TimeoutError:
            report.time_doubt = explorer.OVERDUE
        finally:
            progress.cancel()
            # Each failed test adds a point, so the share of tested points would hide this.
            rounds = [point for point in waiting if not point.test]
            if left := sum(point not in report.results for point in rounds):
                report.omissions.append(f"Rounds that did not run to their end: {left} of {len(rounds)}.")
            self._save()
        report.scenario_doubts += find_unfired_faults(report)

    async def _show_progress(self) -> None:
        while True:
            await asyncio.sleep(explorer.PROGRESS_INTERVAL_S)
            self._report.duration_s = RealClock.monotonic() - self._began_s
            self._listener.on_progress(self._report, 0)

    async def _test_round(self, point: Point) -> None:
        """Run a suite with a round's faults. If tests fail, their points take the round's place in the report."""
        report = self._report
        result, failures = await self._run_round(point)
        suspects = {_narrow(point, name): transcript for name, transcript in failures.items()}
        # A test is examined again only if another kind of write is now the most likely cause.
        keys = {each: (each, find_likely_series(each, transcript)) for each, transcript in suspects.items()}
        new = [suspect for suspect in suspects if keys[suspect] not in self._examined]
        for suspect in new:
            report.unconfirmed[suspect] = UNFINISHED
        for suspect in new:
            name = suspect.spec or suspect.test
            self._listener.on_note(
                f'"{name}" fails with the fault {point.fault}. Running it alone to find the cause.'
            )
            if await self._examine(suspect, suspects[suspect]):
                self._examined.add(keys[suspect])
            else:
                result = "error"
        report.results[point] = "failed" if suspects and result != "error" else result
        if report.results[point] == "failed":
            report.points.remove(point)
        self._save()

    async def _run_round(self, point: Point) -> tuple[Result, dict[Name, Transcript]]:
        """Return a round's result apart from failed tests, and the run in which each of those failed."""
        runner, baseline = self._runners[point.package], self._baselines[point.package]
        skipped, failures = list(baseline.skipped), dict[Name, Transcript]()
        for _ in range(MAX_RESTARTS):
            run = await runner.run(Plan(point.fault, round=point.step), skipped=skipped)
            transcript = run.transcript
            for name in baseline.passed.intersection(transcript.failed):
                self._keep_evidence(_narrow(point, name), quote_failure(name, run, runner.root), run.log.read_bytes())
            failures |= {name: transcript for name in transcript.failed if name in baseline.passed}
            if not transcript.fatal:
                break
            skipped += transcript.fatal
        problem = ""
        if transcript.fatal:
            problem = f"{MAX_RESTARTS} tests crash or hang, so the rest did not run."
        elif transcript.refusal:
            problem = f"the manager's user cannot create the ApiFault: {transcript.refusal}"
        elif transcript.foreign_hosts:
            problem = f"a manager uses another API server: {', '.join(sorted(transcript.foreign_hosts))}"
        elif run.problem and run.has_fired and baseline.passed.isdisjoint(transcript.leaves):
            # The fault may have broken the setup, which any test needs.
            failures = failures or {next(name for name in baseline.groups if name in baseline.passed): transcript}
        elif run.problem and not transcript.failed and (baseline.has_succeeded or transcript.crash):
            problem = f"{run.problem} outside any test:{read_ending(run)}"
        elif not failures and (missing := baseline.passed.intersection(baseline.groups) - set(transcript.leaves)):
            problem = f'"{min(missing)}" did not run. A test must have the same name in each run, and not be skipped.'
        if problem:
            self._note(f"When {describe_point(point, [])}, {problem}")
            return "error", failures
        if count := len(baseline.passed & transcript.blocked):
            self._leave_out(f"At {point}, Ginkgo skipped the specs that are ordered after a failure: {count} in all.")
        has_fired = any(request.has_fired for request in transcript.list_checked_requests(baseline.passed))
        return "passed" if has_fired else "not reached", failures

    async def _examine(self, point: Point, storm: Transcript | None) -> bool:
        """Search for the write that fails a test, and return whether the search was completed."""
        report, confirmation = self._report, self._start_confirmation(point)
        try:
            found = await confirmation.search(storm)
        except Unconfirmed as error:
            is_complete = not isinstance(error, CannotIsolate)
            if confirmation.last_failure:
                self._keep_evidence(point, *confirmation.last_failure)
            elif not storm and is_complete:  # The replayed test did not fail at all.
                report.results[point] = "passed" if confirmation.has_fired else "not reached"
                return True
            self._list_unconfirmed(point, str(error))
            if not is_complete:
                self._note(f'The failure of "{point.spec or point.test}" was not examined: {error}.')
            return is_complete
        report.points = [other for other in report.points if other != point]
        report.results.pop(point, None)
        report.unconfirmed.pop(point, None)
        self._add_finding(found)
        return True

    def _list_unconfirmed(self, point: Point, reason: str) -> None:
        report = self._report
        if point not in report.points:
            report.points.append(point)
        report.results[point] = "not confirmed"
        report.unconfirmed[point] = reason

    def _keep_evidence(self, point: Point, message: list[str], log: bytes) -> None:
        """Remember how a test failed, in case the failure stays unconfirmed."""
        saved = self._save_output(f"failure-{hashlib.sha256(str(point).encode()).hexdigest()[:PART_CHARS]}", log)
        self._report.unconfirmed_evidence[point] = [*message, *saved]

    def _save_output(self, label: str, log: bytes) -> list[str]:
        """Save a run's output, and return a sentence that says where, or nothing if that failed."""
        path = os.path.join(self._settings.results_dir, f"go-test-{label}.log")
        # Go's ^N would switch a terminal that prints the file to another character set.
        text = remove_markers(log.decode(errors="surrogateescape")).replace(FRAME, "")
        try:
            os.makedirs(self._settings.results_dir, mode=0o700, exist_ok=True)
            with atomic_file.open_for_replace(path, 0o600) as file:
                log_files.copy_redacted(io.BytesIO(text.encode(errors="surrogateescape")), file)
        except OSError as error:
            self._note(f"The run's output cannot be saved: {describe_error(error)}")
            return []
        return [f"The run's whole output is in {path}."]

    def _start_confirmation(self, point: Point) -> Confirmation:
        known = {finding.failure.cause for finding in self._report.findings}
        return Confirmation(self._runners[point.package], point, partial(self._list_tests, point.package), known)

    async def _list_tests(self, path: str) -> dict[Name, str]:
        return (await self._learn(path)).groups

    async def _replay(self, point: Point) -> None:
        if not point.verb:
            await self._examine(point, None)
            return
        confirmation = self._start_confirmation(point)
        try:
            found = await confirmation.replay()
        except Unconfirmed as error:
            self._list_unconfirmed(point, str(error))
            return
        self._report.results[point] = "passed" if confirmation.has_fired else "not reached"
        if found:
            self._add_finding(found)

    def _add_finding(self, found: Confirmed) -> None:
        report, point = self._report, found.point
        finding = next((each for each in report.findings if each.failure.cause == found.failure.cause), None)
        if finding is None:
            finding = Finding(point, found.failure, id=identify(point, found.failure))
            finding.failure.evidence += self._save_output(finding.id, found.log)
            report.findings.append(finding)
        elif point not in (finding.point, *finding.similar):
            finding.similar.append(point)
        if point not in report.points:
            report.points.append(point)
        report.refresh_results()

    def _resume(self, selection: Selection, suites: list[Suite]) -> None:
        self._inputs = checkpoint.digest_inputs(self._settings) | digest_sources(suites, self._go.module_cache)
        self._inputs["--go-tags"] = selection.tags
        if not self._settings.resumes:
            return
        if saved := checkpoint.load(checkpoint.locate(self._settings), self._inputs):
            self._report.results, self._report.findings = dict(saved.results), saved.findings
            for point, result in saved.results:
                if result == "not confirmed":
                    self._report.unconfirmed[point] = "the earlier exploration found no single write that causes it"
            self._report.refresh_results()  # Other findings may be accepted now.
            self._note(f"Resuming with the results of {len(saved.results)} points.")
        else:
            self._note("There is no checkpoint to resume from, so the exploration starts from the beginning.")

    def _save(self) -> None:
        if not self._inputs:
            return
        report = self._report
        state = checkpoint.Checkpoint(checkpoint.FORMAT, self._inputs, list(report.results.items()), report.findings)
        try:
            checkpoint.save(checkpoint.locate(self._settings), state)
        except OSError as error:
            self._inputs = {}
            self._note(f"The results cannot be saved for resuming: {describe_error(error)}")
