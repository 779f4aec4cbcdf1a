"""Performs one run: starts a control plane, applies the setup, and plays the scenario against the operator."""

import asyncio
import os
import signal
from collections.abc import Callable
from functools import lru_cache, partial
from pathlib import Path
from typing import Final

import msgspec

from argosy._base.errors import UserError, describe_error
from argosy._base.well_known import EXPLORE_SOCKET_ENV_VAR
from argosy._faults.errors import SetupError
from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.findings import Failure
from argosy._faults.explore.core.trace import Step, Trace
from argosy._faults.explore.run import actions, health
from argosy._faults.explore.run.api import POLL_S, Api
from argosy._faults.explore.run.checks.branch import Branch
from argosy._faults.explore.run.checks.takeover import Takeover
from argosy._faults.explore.run.injection import Injection
from argosy._faults.explore.run.job import Job, Outcome, Waiting
from argosy._faults.explore.run.launch import add_operator
from argosy._faults.explore.run.programs import Program
from argosy._faults.explore.run.recording import save_recording
from argosy._faults.explore.run.sandbox import SCENARIO_USER, Sandbox
from argosy._faults.explore.run.settling import Settling
from argosy._faults.explore.run.steps import Steps
from argosy._faults.explore.run.test_link import TestLink
from argosy._faults.explore.run.waiting import WaitingReporter
from argosy._faults.explore.run.world import RunFailed, RunFinished, World
from argosy._faults.explore.settings import PATIENCE_S, Action, Assertion
from argosy.control_plane.apiserver.pipeline.pipeline import PipelineResult
from argosy.control_plane.apiserver.state.request import ApiRequest
from argosy.deploy.lifecycle import launch, recording

BOOT_TIMEOUT_S: Final = 120.0
SCRIPT_TIMEOUT_S: Final = 300.0
"""How long a script may run without a step."""
MAX_RESTARTS: Final = 5
"""How often an operator that exits is restarted, beyond what the clean runs need. No fault fails more requests."""
CLEANUP_TICKS: Final = 200
"""How many times to check whether an interrupted script or test has finished its cleanup."""


@lru_cache(maxsize=4)
def load_baseline(path: str, *ignored: str) -> Baseline | None:
    """Return the baseline in a file, which never changes, or None if `path` is empty."""
    return Baseline(msgspec.json.decode(Path(path).read_bytes(), type=list[Trace]), ignored) if path else None


async def perform(job: Job, sandbox: Sandbox, send: Callable[[Waiting], None]) -> Outcome:
    """Run the scenario once as `job` describes, on an unused cluster, and return the outcome.

    `send` is called while the run is only waiting. The operator and scripts are killed before this returns or
    is cancelled.
    """
    baseline = load_baseline(job.baseline_file, *job.settings.ignored)
    trace = Trace(restless=set(baseline.restless if baseline else job.restless))
    world = World(sandbox, await sandbox.start(), trace)
    try:
        return await _Run(world, job, baseline, WaitingReporter(send)).perform()
    except UserError as error:
        return Outcome(error=describe_error(error))
    finally:
        await _stop_programs(world)


async def _stop_programs(world: World) -> None:
    """Kill the operator and the test scripts at the end of a scenario run.

    The scripts first get SIGINT and a moment to exit, so that they can clean up what they created outside the
    cluster.
    """
    scripts = [program for program in world.programs if program.name != "operator" and program.is_started]
    for program in scripts:
        program.send_signal(signal.SIGINT)
        program.send_signal(signal.SIGCONT)
    for _ in range(CLEANUP_TICKS):
        if any(program.poll() is None for program in scripts):
            await asyncio.sleep(POLL_S)
    for program in world.programs:
        program.kill()


class _Run:
    def __init__(self, world: World, job: Job, baseline: Baseline | None, waiting: WaitingReporter) -> None:
        self._waiting = waiting
        self._world = world
        self._job = job
        self._baseline = baseline
        self._injection = Injection(world, job.point, baseline)
        self.tasks = asyncio.TaskGroup()
        settling = Settling(world, job, self._injection, waiting.report_idle)
        self._settling = settling
        self._is_upgrade = job.point is not None and job.point.fault == "upgrade"
        # The previous version need not reach the same states.
        self._steps = Steps(world, job, None if self._is_upgrade else baseline, self._injection, settling, self.tasks)
        self._takeover: Takeover | None = None
        if baseline is not None and job.point is not None and not job.point.is_injected:
            branch = Branch(world, job, job.point, baseline, settling, waiting.report_idle)
            self._takeover = Takeover(branch, self.tasks, self._injection.note_firing)
            self._steps.between_steps = self._takeover.between_steps
        self._scenario_api = Api(world.pipeline, SCENARIO_USER)
        self._is_conclusive = True

    async def perform(self) -> Outcome:
        world = self._world
        job = self._job
        failure = None
        try:
            await self._wait_for_cluster()
        except TimeoutError:
            log = launch.format_log_tail(f"{world.sandbox.layout.directory}/control-plane.log")
            raise SetupError(f"the control plane is not ready after {BOOT_TIMEOUT_S:g} s: {log}") from None
        if job.recording_path:
            await asyncio.to_thread(recording.start, world.sandbox.layout)
        self._intercept_requests()
        try:
            async with self.tasks:
                self.tasks.create_task(self._watch())
                self.tasks.create_task(self._play())
        except ExceptionGroup as ended:
            cause = ended.exceptions[0]
            if not isinstance(cause, RunFailed | RunFinished):
                raise cause from None
            failure = cause.failure if isinstance(cause, RunFailed) else None
            self._is_conclusive = isinstance(cause, RunFailed) or cause.is_conclusive
        fired_s = self._injection.fired_s
        if failure is not None and self._is_upgrade and not fired_s:
            raise SetupError("\n    ".join([f"with --upgrade-from, {failure.summarize()}", *failure.output]))
        is_tested = self._is_conclusive and fired_s > 0
        outcome = Outcome(failure, is_tested=is_tested, has_fired=fired_s > 0, faults=self._injection.faults)
        outcome.has_effect = self._takeover.branch.has_effect if self._takeover else None
        if self._baseline is None or job.merged_steps:
            world.trace.logged_errors = world.list_logged_errors()
            world.trace.logged_problems = world.list_problems_by_step(self._steps.times)
            world.trace.lasting_errors = world.list_lasting_errors()
            pauses = (pause_s for pause_s, changes in world.activity.pauses if changes - world.trace.restless)
            world.trace.longest_pause_s = max(pauses, default=0.0)
            world.trace.refusals = list(world.tracer.refusals)
            outcome.trace = world.trace
        if failure is not None and job.point is not None and job.recording_path:
            for program in world.operators:
                program.kill()
            await asyncio.to_thread(save_recording, world, job, self._baseline, outcome, fired_s, self._steps.times)
        return outcome

    async def _wait_for_cluster(self) -> None:
        """Wait until the nodes are Ready and the default service account exists.

        Then make `revision_offset` pairs of dummy writes, so that resourceVersions differ between runs.
        """
        api = self._world.api
        async with asyncio.timeout(BOOT_TIMEOUT_S):
            while not api.is_cluster_ready(self._job.settings.nodes):  # noqa: ASYNC110
                await asyncio.sleep(POLL_S)
        marker = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": "revision", "namespace": "kube-system"},
        }
        for _ in range(self._job.revision_offset):
            await api.create(marker)
            await api.delete(marker)

    def _intercept_requests(self) -> None:
        """Wrap the API server's request handler, to trace the operator's requests and turn the scenario's writes into
        steps.

        The method is replaced on this one pipeline object, so that other API servers need no hook.
        """
        world = self._world
        handle = self._world.pipeline.handle

        async def intercept(request: ApiRequest) -> PipelineResult:
            if request.user.name in world.operator_users:
                await self._injection.before_request(request)
                return await world.tracer.handle_operator(request)
            if request.user.name == SCENARIO_USER:
                return await self._steps.handle_scenario(request)
            return await handle(request)

        world.pipeline.handle = intercept  # type: ignore[method-assign]

    async def _watch(self) -> None:
        """Monitor a scenario run until cancelled, periodically updating its inactivity timers and checking its
        injected fault.

        Raises RunFailed if the operator process exits, unless an injected crash is in progress or it is restarted.
        """
        world = self._world
        while True:
            await world.activity.tick()
            self._waiting.on_tick(is_busy=world.activity.is_busy)
            if world.pod is not None:
                await world.pod.follow()
            await self._injection.on_tick()
            self._steps.on_tick()
            if not (self._takeover and self._takeover.branch.allows_exit):
                for program in world.operators:
                    if (
                        program.poll() is not None
                        and not self._injection.is_crashing
                        and not await self._restart(program)
                    ):
                        detail = f"the operator {program.describe_exit()}"
                        raise RunFailed(Failure("exit", world.tracer.step, [], detail, program.last_lines()))
            world.activity.wake_waiters()

    async def _restart(self, program: Program) -> bool:
        """Restart an operator that has exited, as the kubelet would, unless that exit is a failure.

        Return whether it was. Operators exit on purpose, for example to load a certificate that they have written.
        """
        world = self._world
        usual = max(len(trace.restarts) for trace in self._baseline.traces) if self._baseline else 0
        if world.trace.steps and world.trace.steps[-1].is_start:
            limit = usual + MAX_RESTARTS
        elif program.poll() == 0 or not world.tracer.has_watched:
            # A fault must not cause further exits. The previous version of an upgrade has no clean runs.
            limit = usual if self._baseline and not self._is_upgrade else MAX_RESTARTS
        else:
            limit = 0
        if world.restarts >= limit:
            return False
        world.trace.restarts.append(program.describe_exit())
        await world.kill_operators()
        if world.pod is not None:
            await world.pipeline.context.feeder.wait_until_consistent()
            await world.pod.follow()
        world.start_operators(has_exited=True)
        return True

    async def _play(self) -> None:
        settings = self._job.settings
        steps = self._steps
        try:
            for action in settings.setup:
                await (self._run_program(action) if action.command else self._send_objects(action, self._world.api))
        except RunFailed as failed:
            lines = [f"the setup fails: {failed.failure.detail}", *failed.failure.output]
            raise SetupError("\n    ".join(lines)) from None
        if self._job.starts_late:
            steps.before_first_write = self._start_operator
        elif settings.operator:
            await self._start_operator()
        for action in settings.actions:
            is_last = action is settings.actions[-1]
            if action.command:
                await self._play_program(action)
            else:
                send = partial(self._send_objects, action, self._scenario_api)
                await steps.take(Step(str(action)), send, is_last=is_last)
            await self._assert_settled(action)
        if self._takeover is not None and self._world.operators:
            await self._takeover.between_steps()
        await self._check_health()
        raise RunFinished

    async def _check_health(self) -> None:
        """Raise RunFailed if a fault has done harm that the objects no longer show."""
        world = self._world
        baseline = self._baseline
        fired_s = self._injection.fired_s
        if baseline is None or not fired_s or self._is_upgrade:
            return
        health.require_no_new_panic(world, baseline, fired_s)
        health.require_no_outage(world, baseline)
        if not self._steps.is_unsettled:  # The fault may have fired after the last step had settled.
            await self._settling.watch_errors(baseline)
        if self._settling.unhealthy is not None:
            raise RunFailed(self._settling.unhealthy)

    async def _start_operator(self) -> None:
        settings = self._job.settings
        command = (self._is_upgrade and settings.upgrade_from) or settings.operator
        await add_operator(self._world, settings, command)
        await self._steps.start_operators()

    async def _send_objects(self, action: Action, api: Api) -> None:
        if detail := await actions.send_objects(api, action, self._world.trace.skipped):
            await self._fail_scenario(detail, [], was_unsettled=self._steps.is_unsettled)
        await self._assert_at_once(action)

    async def _assert_at_once(self, action: Action) -> None:
        """In a clean run, wait for an action's assertions as its test would."""
        if self._baseline is None and self._job.point is None:
            await self._assert(action, action.checks, 0.0)

    async def _assert_settled(self, action: Action) -> None:
        """In a run with a fault, check an action's assertions once the operator has caught up with it."""
        trace = self._world.trace
        if not action.checks or self._baseline is None or self._is_upgrade or self._steps.is_unsettled:
            return
        if (index := self._baseline.match_step(len(trace.steps) - 1, trace.steps[-1], trace)) is not None:
            lasting = actions.select_lasting(action, self._baseline.steps[index])
            await self._assert(action, lasting, self._job.settings.patience_s or PATIENCE_S)

    async def _assert(self, action: Action, checks: list[Assertion], patience_s: float) -> None:
        if detail := await actions.wait_for_assertions(self._world, checks, action.namespace, patience_s):
            await self._fail_scenario(detail, [], was_unsettled=False)

    async def _play_program(self, action: Action) -> None:
        """Run a scenario's script or test, treating each of its API writes as one step.

        If a script is the scenario's last action, its exit counts as a final step.
        """
        steps = self._steps
        steps.splits_writes = True
        await self._run_program(action)
        steps.splits_writes = False
        await self._assert_at_once(action)
        if action.verb == "run" and self._world.operators and action is self._job.settings.actions[-1]:
            await steps.take(Step(f"end of {action.name}"), partial(asyncio.sleep, 0), is_last=True)

    async def _run_program(self, action: Action) -> None:
        world = self._world
        steps = self._steps
        link = TestLink(self._world, self._steps)
        # kubectl starts much faster with fewer garbage collections.
        environment = world.build_environment(world.scenario_kubeconfig, {"GOGC": "400", **os.environ})
        if action.verb == "test":
            environment[EXPLORE_SOCKET_ENV_VAR] = f"{world.sandbox.layout.directory}/test.sock"
            await link.serve(environment[EXPLORE_SOCKET_ENV_VAR])
        program = Program(action.name, action.command, environment, action.cwd)
        world.programs.append(program)
        try:
            program.start()
        except OSError as error:
            raise SetupError(f"cannot run {action.name}: {action.command[0]}: {error.strerror}") from None
        steps.script = program if action.verb == "run" else None
        step_s = world.activity.elapsed_s
        while program.poll() is None:
            await world.activity.next_tick()
            if steps.is_unsettled:
                step_s = world.activity.elapsed_s
            if world.activity.elapsed_s - step_s > SCRIPT_TIMEOUT_S:
                detail = f"{action.name} hangs for {SCRIPT_TIMEOUT_S:g} s"
                await self._fail_scenario(detail, program.last_lines(), was_unsettled=False)
        if link.failure:
            lines = link.failure.splitlines()
            await self._fail_scenario("the test fails", lines, was_unsettled=link.failed_while_unsettled)
        if program.poll():
            detail = f"{action.name} {program.describe_exit()}"
            await self._fail_scenario(detail, program.last_lines(), was_unsettled=steps.is_unsettled)

    async def _fail_scenario(self, detail: str, output: list[str], *, was_unsettled: bool) -> None:
        """End the run because the scenario's script or test failed.

        If it may have failed only because the operator was still recovering from the fault, the run is inconclusive.
        Otherwise raise RunFailed.
        """
        if self._takeover is not None:
            await self._takeover.wait()
        if self._job.point is not None and (was_unsettled or self._steps.saw_unsettled_cluster):
            await self._steps.finish()
            raise RunFinished(is_conclusive=False)
        raise RunFailed(Failure("scenario", self._world.tracer.step, [], detail, output))
