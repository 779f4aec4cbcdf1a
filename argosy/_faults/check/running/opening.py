"""Connects a check to a cluster: locks its targets, and begins to follow the application."""

import asyncio
import contextlib
import functools
from collections.abc import Sequence

from argosy._base.host import real_host
from argosy._faults.check.logbook import Logbook
from argosy._faults.engine.application.application import Application
from argosy._faults.engine.application.observer import Observer
from argosy._faults.engine.bench import Bench, Settings
from argosy._faults.engine.changes.commands import Steps
from argosy._faults.engine.gauges import start_gauges
from argosy._faults.engine.interrupt import Interrupt
from argosy._faults.engine.session import Session
from argosy._faults.engine.traffic.interface import Pace
from argosy._faults.engine.traffic.sending import Sending
from argosy._faults.report.progress import Progress
from argosy.deploy.faults.fault_objects import TIMEOUT_S


async def open_bench(
    stack: contextlib.AsyncExitStack,
    settings: Settings,
    targets: Sequence[str],
    steps: Steps,
    logbook: Logbook,
    stop: Interrupt,
    progress: Progress,
    installed: Sequence[str] = (),
) -> Bench:
    """Return the bench, which works until `stack` closes. Raises FaultError or Interrupted.

    `installed` are the namespaces into which the check has installed the application.
    """
    session = await asyncio.to_thread(Session, settings.cluster, logbook.notes.append)
    for text in session.undone:
        progress.say(f"Undid {text}")
        logbook.notes.append(f"the check first undid {text}")
    create = functools.partial(Application, namespace=settings.namespace)
    application = await session.follow(stack, create, "check", targets)
    logbook.unrestored = application.journal.unrestored
    observer = Observer(application, real_host(), installed)
    with session.expect_api():
        await asyncio.wait_for(observer.start(stack), TIMEOUT_S)
        await application.lock(disturbs_nodes=settings.may_lose_nodes and len(observer.nodes.list()) > 1)
    if session.undone:
        await application.wait_for_rollouts(settings.recovery_timeout_s, stop.is_set)
    changes = session.open_changes(stack, application, steps)
    traffic = Sending(Pace(settings.cluster, settings.namespace, settings.rate, settings.timeout_s))
    stack.push_async_callback(traffic.stop)
    bench = Bench(settings, application, observer, traffic, session.chaos, changes, Interrupt(stop.is_set), progress)

    def list_ports() -> set[int]:
        return {port for each in bench.topology.dependencies for port in each.ports}

    nodes = [each.name for each in session.cluster.config.nodes]
    await stack.enter_async_context(
        bench.calls.watch(settings.cluster, settings.namespace, nodes, observer, list_ports)
    )
    # Nothing needs to be undone on a temporary cluster that is lost.
    stack.callback(lambda: setattr(logbook, "unrestored", []) if bench.is_lost else None)
    start_gauges(bench, stack)
    return bench
