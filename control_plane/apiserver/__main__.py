"""Run the API server as a process: `python -m control_plane.apiserver --etcd-servers … --listen …`."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Callable, Coroutine

import uvloop

from argosy import logs
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.edges.rest import start as _edge  # noqa: F401  # as above
from argosy.control_plane.apiserver.server import ApiServer
from argosy.control_plane.apiserver.state.request import User
from argosy.daemon import flags as configuration
from argosy.daemon import process_memory
from argosy.host import real_host
from argosy.tasks import background
from argosy.wire.http2.network import Http2Network

log = logs.get("apiserver")
Beside = Callable[[ApiServer], Coroutine[object, object, None]]


async def _serve(config: Config, trusted: User | None = None, beside: Beside | None = None) -> None:
    server = ApiServer(config, real_host(), Http2Network(), trusted=trusted)
    loop = asyncio.get_running_loop()
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, server.stop)
    jobs = [background.restarting(process_memory.tend, "memory upkeep"), process_memory.spare_cache(server.ready)]
    if beside is not None:
        jobs.append(_once_ready(server, beside))
    tending = [background.spawn(job, "upkeep") for job in jobs]
    try:
        await server.run()
    finally:
        for task in tending:
            task.cancel()


async def _once_ready(server: ApiServer, beside: Beside) -> None:
    await server.ready.wait()
    try:
        await beside(server)
    except Exception:
        log.exception("a component embedded in the API server process failed; stopping")
        server.stop()


def main() -> None:
    config = configuration.parse(Config, "apiserver", "Serve the Kubernetes API, backed by etcd.")
    logs.setup(config.log_level, config.log_file)
    serve(config)


def serve(config: Config, trusted: User | None = None, beside: Beside | None = None) -> None:
    """Run the API server until it receives SIGTERM or SIGINT.

    Two arguments are for embedding: `trusted` is the user assumed for gRPC clients without a certificate, and
    `beside` runs in the same process once the server is ready. Raises OSError or ValueError if the server cannot
    start.
    """
    process_memory.search_seldom()
    uvloop.run(_serve(config, trusted, beside))


if __name__ == "__main__":
    main()
