"""Takes a check through its course: the installation, the baseline and the scenarios.

This is the last place that sees all options. Each part gets only the values that it needs.
"""

import asyncio
import contextlib
import functools
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from dataclasses import dataclass, replace

from argosy._base.tasks import background
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.learning.baseline import Unhealthy, Wishes, run_baseline
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.options import CheckOptions, Installation, build_replay_command
from argosy._faults.check.options.handed_over import fill_requests, validate_setup
from argosy._faults.check.planning import Planned, list_applicable, plan_change, plan_stages
from argosy._faults.check.running.attempts import Attempts, Shared
from argosy._faults.check.running.capacity import count_clusters, read_free_bytes
from argosy._faults.check.running.copies import Copies, Opener
from argosy._faults.check.running.opening import open_bench
from argosy._faults.check.running.stages import Orders, Runner
from argosy._faults.check.running.versions import add_version, complete_topology
from argosy._faults.check.selection import find_skip, share_out
from argosy._faults.check.temporary.installation import (
    Installed,
    NoPods,
    Order,
    explain_error,
    install_on_temporary_cluster,
)
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.bench import Bench, Settings
from argosy._faults.engine.changes.commands import parse_steps
from argosy._faults.engine.disturbance import Subject
from argosy._faults.engine.interrupt import POLL_S, Interrupt, Interrupted
from argosy._faults.engine.learnt import Learnt
from argosy._faults.engine.user_code import DaemonExecutor
from argosy._faults.report.progress import Progress
from argosy.deploy.faults.fault import FaultError


class Ended(Exception):
    """The check cannot go on, and the logbook's doubts say why."""


@dataclass(frozen=True)
class Course:
    """One check, from its options to its logbook."""

    cluster: str
    options: CheckOptions
    shared: Shared
    stop: Interrupt
    progress: Progress
    typed: CheckOptions
    """The options as the user gave them, for replay commands. `options` may have copies and another version."""

    async def run(self, conduct: Callable[[Course], Awaitable[None]]) -> None:
        """Run the check as `conduct` says. Raises UserError, ValueError or OSError if it cannot start."""
        options = self.options
        asyncio.get_running_loop().set_default_executor(DaemonExecutor())
        async with contextlib.AsyncExitStack() as stack:
            acknowledging = background.spawn(self._acknowledge_interruption(), "Ctrl-C")
            stack.push_async_callback(background.cancel_and_wait, acknowledging)
            validate_setup(options)
            # Each scenario has undone its own changes, and what else ends a check is among the doubts.
            with contextlib.suppress(Interrupted, NoPods, Ended):
                await conduct(self)

    async def check(self, replaced: Collection[str] = ()) -> None:
        """Run the scenarios on the application, but for those with these names, whose place the change takes."""
        free_bytes = read_free_bytes()
        async with self.prepare(self.shared.logbook) as (first, installed):
            await self._run_scenarios(first, installed, free_bytes, replaced)

    @contextlib.asynccontextmanager
    async def prepare(
        self, logbook: Logbook, successor: Installation | None = None
    ) -> AsyncIterator[tuple[Attempts, Installed | None]]:
        """Install the application if need be, and send its requests during the block. Raises Ended if it fails."""
        options, installed = self.options, None
        async with contextlib.AsyncExitStack() as stack:
            if options.installation:
                own = options.namespace, options.targets, bool(options.steps), options.recovery_timeout_s
                order = Order(options.installation, *own, options.policy or Policy(), successor, options.origin)
                installing = install_on_temporary_cluster(order, logbook, self.stop, self.progress)
                installed = await stack.enter_async_context(installing)
            try:
                attempts = await self._open(stack, installed, logbook, self.stop, self.progress)
            except FaultError as error:
                raise FaultError(await explain_error(installed, logbook, error)) if installed else error from None
            except Unhealthy as reason:
                logbook.doubts.append(await installed.explain(str(reason)) if installed else str(reason))
                raise Ended from None
            yield attempts, installed

    def build_orders(self, bench: Bench) -> Orders:
        """Return what the user wants of the scenarios on a cluster."""
        options = self.options
        replayed = replace(self.typed, namespace=bench.settings.namespace)
        return Orders(
            options.policy or Policy(),
            options.known or Learnt(),
            options.fixes,
            lambda planned, learnt: build_replay_command(bench.settings.cluster, replayed, [planned], learnt),
        )

    async def _acknowledge_interruption(self) -> None:
        while not self.stop.is_set():  # noqa: ASYNC110  # A signal handler cannot set an event.
            await asyncio.sleep(POLL_S)
        self.progress.say("Interrupted. Healing the faults and restoring the application.")

    async def _open(
        self,
        stack: contextlib.AsyncExitStack,
        installed: Installed | None,
        logbook: Logbook,
        stop: Interrupt,
        progress: Progress,
    ) -> Attempts:
        """Start the requests on a cluster that has the application, and return what runs scenarios there."""
        options, installation = self.options, self.options.installation
        settings = Settings(
            installed.cluster if installed else self.cluster,
            installed.namespace if installed else options.namespace,
            options.timeout_s,
            options.recovery_timeout_s,
            options.outage_s,
            is_temporary=installed is not None,
            is_expendable=installation is not None and not installation.is_for_viewing,
            targets_all=not options.targets,
            may_lose_nodes=not options.only
            or any(each.scenario.subject is Subject.PLACE for each in options.selection),
            names_requests=bool(options.requests),
            names_scenarios=bool(options.only),
            rate=options.rate,
            upgrades=installed.upgrades if installed else (),
            deployer=installed.deployer if installed else None,
        )
        steps = parse_steps(options.steps, options.step_until, options.trust_steps)
        if installed and installed.helm:
            steps = steps.with_programs(os.path.dirname(installed.helm))
        targets = installed.targets if installed else options.targets
        namespaces = installed.namespaces if installed else ()
        bench = await open_bench(stack, settings, targets, steps, logbook, stop, progress, namespaces)
        bench.usage.examined = self.shared.examined
        begun_s = self.shared.logbook.started_s if installed else bench.now()
        sent = fill_requests(options, installed.values) if installed else options
        wishes = Wishes(sent.parsed_requests, bool(sent.requests), sent.headers, sent.optional, sent.singletons)
        baseline, health_requests = await run_baseline(
            bench, replace(wishes, is_copy=progress is not self.progress), logbook
        )
        bench.observer.calm.add_installation(begun_s, bench.calm_s)
        await complete_topology(bench)
        return Attempts(bench, self.shared, baseline, health_requests)

    async def _install_copy(
        self, first: Installed, stack: contextlib.AsyncExitStack, logbook: Logbook, stop: Interrupt
    ) -> Opener:
        quiet = Progress(lambda _line: None)
        installed = await stack.enter_async_context(
            install_on_temporary_cluster(first.order_for_copy, logbook, stop, quiet)
        )
        installed.stop_recording()
        return functools.partial(self._open, stack, installed, logbook, stop, quiet)

    def _plan(self, topology: Topology, version: int, replaced: Collection[str]) -> list[list[Planned]]:
        """Return the stages that this check or shard runs, and enter what it leaves out in the logbook."""
        options, logbook = self.options, self.shared.logbook
        stages = plan_stages(topology, len(options.steps), options.selection)
        logbook.only += options.selection
        logbook.applicable += list_applicable(topology, len(options.steps))
        own = []
        for planned in (each for stage in stages for each in stage if each.name not in replaced):
            if skip := find_skip(topology, options.skip, planned):
                logbook.plan.append(planned)
                logbook.add_unrun(planned, skip, version)
            else:
                own.append(planned)
        for each in options.skip:
            if not any(find_skip(topology, [each], one) for one in (*logbook.applicable, *plan_change())):
                logbook.notes.append(f"skipping {each.scenario} has no effect, because no such scenario applies")
        if share := logbook.share:
            share.whole = own
            own = [*share_out(own, share.count, has_change=bool(replaced))[share.number - 1]]
            self.progress.say(f"As {share}, this runs {len(own)} of {len(share.whole)} scenarios")
        stages = [[each for each in stage if each in own] for stage in stages]
        return [stages[0], *filter(None, stages[1:])]

    async def _run_scenarios(
        self, first: Attempts, installed: Installed | None, free_bytes: int, replaced: Collection[str]
    ) -> None:
        """Plan and run the scenarios. `free_bytes` was free before the first cluster."""
        options, logbook, bench = self.options, self.shared.logbook, first.bench
        add_version(first, "as installed" if installed else "as found", installed.objects if installed else ())
        stages = self._plan(bench.topology, first.version, replaced)
        copies, used_bytes = 0, None
        if installed and options.installation:
            installed.stop_recording()
            # Each installation would act on the outside hosts, and a cluster that is kept should show every failure.
            is_single = options.installation.allowed_hosts or options.installation.is_for_viewing
            scenarios = sum(not each.scenario.is_passive for each in stages[0])
            copies = await count_clusters(bench, options.jobs, scenarios, free_bytes, is_repeatable=not is_single) - 1
            used_bytes = None if options.jobs or is_single else free_bytes - read_free_bytes()
        runner = Runner(first, self.build_orders(bench), stages, has_copies=copies > 0)
        async with contextlib.AsyncExitStack() as stack:
            if installed:
                further = Copies(first, runner, functools.partial(self._install_copy, installed))
                await stack.enter_async_context(further.serve(copies, self.stop, used_bytes))
            await runner.run_all()
        # Moving a dependency without volumes may have broken the application, which is about to be removed anyway.
        if not installed and (trouble := await first.wait_until_healthy()):
            logbook.doubts.append(f"at the end, {trouble}")
