"""Installs the application on further clusters while the first one is already running scenarios.

Each is installed and set up afresh, because a copy of a cluster would restart its containers.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, field

from argosy._base.errors import UserError, describe_error
from argosy._base.tasks import background
from argosy._faults.check.learning.baseline import Unhealthy
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.running.attempts import Attempts
from argosy._faults.check.running.stages import Runner
from argosy._faults.check.temporary.installation import NoPods
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.interrupt import Interrupt, Interrupted
from argosy._kube.objects.errors import ApiError

type Opener = Callable[[], Awaitable[Attempts]]


@dataclass
class Copies:
    """The further clusters of one check."""

    first: Attempts
    runner: Runner
    install: Callable[[contextlib.AsyncExitStack, Logbook, Interrupt], Awaitable[Opener]]
    """Installs the application on a cluster that lasts as long as the stack, and returns what starts the requests."""
    _ended: asyncio.Event = field(default_factory=asyncio.Event)
    _starting: asyncio.Lock = field(default_factory=asyncio.Lock)
    """Starts at the same time would be the very load that makes a scenario inconclusive."""

    @contextlib.asynccontextmanager
    async def serve(self, count: int, user: Interrupt) -> AsyncIterator[None]:
        """Give each cluster to the runner once it is ready, and remove them all after the block."""
        stop = Interrupt(user.is_set, self._ended.is_set)
        tasks = [background.spawn(self._keep(stop), "further cluster") for _ in range(count)]
        try:
            yield
        finally:
            self._ended.set()
            await asyncio.gather(*tasks)

    async def _keep(self, stop: Interrupt) -> None:
        # The first cluster has already reported what the installation and the baseline find.
        own, logbook, say = Logbook(""), self.first.shared.logbook, self.runner.progress.say
        try:
            async with contextlib.AsyncExitStack() as stack:
                async with self._starting:
                    if stop.is_set() or not self.runner.needs_lane():
                        return
                    open_copy = await self.install(stack, own, stop)
                attempts = await open_copy()
                if _describe(attempts.bench) != _describe(self.first.bench):
                    raise Unhealthy("its requests or dependencies were not those of the first")
                say(f"The cluster {attempts.bench.settings.cluster} runs scenarios too")
                self.runner.add_lane(attempts)
                await self._ended.wait()
        except (UserError, ApiError, OSError, Unhealthy, NoPods) as error:
            # The scenarios only take longer without it.
            logbook.notes.append(f"a further cluster was not used: {describe_error(error).partition('\n')[0]}")
        except Interrupted:
            pass
        logbook.refused += [each for each in own.refused if each not in logbook.refused]


def _describe(bench: Bench) -> object:
    """Return what must be the same on two clusters for a scenario to mean the same."""
    topology = bench.topology
    users = {one.name: set(one.users) for one in topology.dependencies}
    return topology.serving, users, topology.components, topology.others, topology.workers
