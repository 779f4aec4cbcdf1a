"""Takes a check through its course: the installation, the baseline and the scenarios."""

import asyncio
import contextlib
import functools
from dataclasses import replace
from typing import Final

from argosy._base.tasks import background
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.check.attempts import Attempts
from argosy._faults.check.baseline import Unhealthy, run_baseline
from argosy._faults.check.opening import open_bench
from argosy._faults.check.options import CheckOptions
from argosy._faults.check.parallel.capacity import choose_jobs, read_free_bytes
from argosy._faults.check.parallel.copies import Copies
from argosy._faults.check.planning import plan_stages
from argosy._faults.check.reach import doubt_idle_dependencies
from argosy._faults.check.records import Record
from argosy._faults.check.result import CheckResult
from argosy._faults.check.risks.inspection import inspect_objects
from argosy._faults.check.risks.rendered import find_rendered_risks
from argosy._faults.check.stages import run_stages
from argosy._faults.check.temporary.installation import Installed, NoPods, explain_error, install_on_temporary_cluster
from argosy._faults.check.temporary.setup import fill_requests, validate_setup
from argosy._faults.engine.application.observer import read_cpu_times
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import Cause
from argosy._faults.engine.interrupt import POLL_S, Interrupt, Interrupted
from argosy._faults.engine.user_code import DaemonExecutor
from argosy._faults.report.progress import Progress
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.lifecycle.known_secrets import try_load_secret_values

MEASURING_S: Final = 2.0


async def run_course(
    cluster: str,
    options: CheckOptions,
    result: CheckResult,
    records: list[Record],
    risks: list[Cause],
    stop: Interrupt,
    progress: Progress,
) -> None:
    """Run the check, and fill in what it finds."""

    async def acknowledge_interruption() -> None:
        while not stop.is_set():  # noqa: ASYNC110  # A signal handler cannot set an event.
            await asyncio.sleep(POLL_S)
        progress.say("Interrupted. Healing the faults and restoring the application.")

    asyncio.get_running_loop().set_default_executor(DaemonExecutor())
    async with contextlib.AsyncExitStack() as stack:
        stack.push_async_callback(background.cancel_and_wait, background.spawn(acknowledge_interruption(), "Ctrl-C"))
        installed, free_bytes = None, read_free_bytes()
        try:
            sent = options
            if options.installation:
                installed = await stack.enter_async_context(
                    install_on_temporary_cluster(options, result, stop, progress)
                )
                options = replace(options, namespace=installed.namespace)
                sent = fill_requests(options, installed.values)  # A replay must get its own values.
            else:
                validate_setup(options)
                stack.callback(try_load_secret_values, cluster)
            try:
                bench = await open_bench(stack, cluster, installed, options, result, stop, progress)
                baseline, health_requests = await run_baseline(bench, sent, result)
            except FaultError as error:
                raise FaultError(await explain_error(installed, result, error)) if installed else error from None
            attempts = Attempts(bench, baseline, health_requests)
            stack.callback(lambda: result.doubts.extend(attempts.unconfirmed))
            risks[:] = await inspect_objects(bench, result)
            copies = (
                await _plan_copies(bench, attempts, installed, options, result, free_bytes) if installed else None
            )
            observed = await run_stages(bench, attempts, options, result, records, copies)
            runs = [each.evidence for each in attempts.runs if each.evidence]
            result.doubts += doubt_idle_dependencies(result.requests, health_requests, runs)
            if options.steps:  # They may have changed the manifests.
                risks[:] = await inspect_objects(bench, result)
            elif installed:
                risks += (
                    each for each in find_rendered_risks(installed.objects) if each.workload in bench.topology.targets
                )
            risks += observed
        except Unhealthy as reason:
            result.doubts.append(await installed.explain(str(reason)) if installed else str(reason))
        except Interrupted, NoPods:
            pass  # Each scenario has undone its own changes, and the missing pods are among the doubts.


async def _plan_copies(
    bench: Bench,
    attempts: Attempts,
    installed: Installed,
    options: CheckOptions,
    result: CheckResult,
    free_bytes: int,
) -> Copies:
    """Return the further clusters that this machine has room for. `free_bytes` was free before the first."""
    installed.stop_recording()
    scenarios = len(plan_stages(bench.topology, len(options.steps), options.selection)[0])
    free_now = read_free_bytes()
    choose = functools.partial(choose_jobs, options, scenarios, used_bytes=free_bytes - free_now, free_bytes=free_now)
    cpu_use, before = 0.0, read_cpu_times()
    if choose(cpu_use) != choose(1.0):
        await bench.sleep(MEASURING_S)
        cpu_use = read_cpu_times().measure_use(before)
    if (jobs := choose(cpu_use)) > 1:
        bench.say(f"Starting up to {pluralize(jobs - 1, 'further cluster')}, to run scenarios side by side")
    return Copies(bench, attempts, installed.options_for_copy, result, jobs - 1)
