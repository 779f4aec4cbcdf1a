"""The entry point of the controller manager: `python -m control_plane.controllers --api-servers …`."""

from __future__ import annotations

import dataclasses
import socket
import sys
from collections.abc import Iterator

import uvloop

from argosy import logs, work_queue
from argosy.control_plane.controllers.base import Measured
from argosy.control_plane.controllers.config import Config
from argosy.control_plane.controllers.manager import ControllerManager, select
from argosy.daemon import flags, process_memory
from argosy.daemon.api_calls import ApiCalls
from argosy.daemon.component_server import ComponentServer
from argosy.daemon.entry import client_of, together, until_signalled
from argosy.daemon.exposition import Lines
from argosy.host import Host, real_host


def main() -> int:
    options = flags.parse(Config, "argosy-controllers", "Argosy's controller manager.")
    logs.setup(options.log_level, options.log_file)
    process_memory.search_seldom()
    try:
        options.validate()
        select(options.controllers, snapshots=options.volume_snapshots)
    except ValueError as error:
        print(error, file=sys.stderr)
        return 2
    uvloop.run(_run(options, real_host()))
    return 0


async def _run(options: Config, host: Host) -> None:
    if not options.identity:
        options = dataclasses.replace(options, identity=f"{socket.gethostname()}_{host.rng.uuid()}")
    calls = ApiCalls(host.clock)
    async with client_of(options, "kube-controller-manager", calls) as client:
        manager = ControllerManager(options, host, client)
        server = ComponentServer(options, host.clock, client, calls, lambda: list(metrics(manager)))
        await until_signalled(together(manager, *([server] if options.listen else [])))


def metrics(manager: ControllerManager) -> Iterator[Lines]:
    """Yield the metrics of the controllers and their work queues. Only the leader has any."""
    controllers = manager.controllers
    yield from work_queue.families({each.name.removesuffix("-controller"): each.queue for each in controllers})
    for each in controllers:
        if isinstance(each, Measured):
            yield from each.metrics()


if __name__ == "__main__":
    sys.exit(main())
