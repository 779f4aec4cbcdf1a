"""`python -m argosy.api_only --name NAME` runs the control plane of a cluster without nodes until SIGTERM.

`argosy.deploy.lifecycle.api_only` starts it with a socket as its standard input and output. Over that socket it
receives the API's listening socket, once the configuration and certificates are on disk, and reports when the API is
ready.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import socket
from collections.abc import Coroutine
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from argosy import logs
from argosy.daemon import flags, loading, process_memory
from argosy.daemon.flags import option
from argosy.deploy.lifecycle.api_only import READY
from argosy.deploy.lifecycle.credentials import renewal
from argosy.deploy.spec import cluster
from argosy.deploy.spec.layout import Layout
from argosy.tasks import background

if TYPE_CHECKING:
    from argosy.api_only.control_plane import ControlPlane

log = logs.get("argosy.api_only")


@dataclass(frozen=True)
class Config:
    name: str = option(help="the cluster's name")
    log_level: str = option("info", "debug, info, warning or error")
    log_file: str = option("", "write the log here instead of to stderr")


def main() -> None:
    options = flags.parse(Config, "argosy-api-only", "Run a Kubernetes control plane in a single process.")
    with loading.quickly():
        import uvloop

        from argosy.api_only.control_plane import ControlPlane
    with socket.socket(fileno=os.dup(0)) as link:
        listening = socket.recv_fds(link, 16, 1)[1]
    if not listening:
        return  # The parent process gave up.
    from argosy.host import real_host
    from argosy.wire.http2.network import Http2Network

    logs.setup(options.log_level, options.log_file)
    process_memory.search_seldom()
    layout = Layout(options.name)
    config, host = cluster.current(layout), real_host()
    control_plane = ControlPlane(layout, config, listening[0], host, Http2Network())
    uvloop.run(_serve(layout, control_plane, renewal.keep(layout, config, host.clock, os.environ)))


async def _serve(layout: Layout, control_plane: ControlPlane, renewing: Coroutine[Any, Any, None]) -> None:
    from argosy.api_only import control_requests

    loop = asyncio.get_running_loop()
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, control_plane.stop)
    server = await control_requests.serve(layout, control_plane.stop, control_plane.save_store)
    jobs = (
        background.restarting(process_memory.tend, "memory upkeep"),
        process_memory.spare_cache(control_plane.ready),
        _say_ready(control_plane),
        renewing,
    )
    tending = [background.spawn(job, "upkeep") for job in jobs]
    try:
        await control_plane.run()
    finally:
        for task in tending:
            task.cancel()
        server.close()


async def _say_ready(control_plane: ControlPlane) -> None:
    """Report readiness to the parent process, if it is still waiting."""
    await control_plane.ready.wait()
    with contextlib.suppress(BrokenPipeError):
        os.write(1, READY)
    for number in (0, 1):
        os.dup2(2, number)  # Close the last descriptors of the parent's socket.


if __name__ == "__main__":
    main()
