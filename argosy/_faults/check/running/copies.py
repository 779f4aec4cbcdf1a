"""Installs the application on further clusters while the first one is already running scenarios.

Each is installed and set up afresh, because a copy of a cluster would restart its containers.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, field
from typing import Final

from argosy._base.errors import UserError, describe_error
from argosy._base.tasks import background
from argosy._faults.check.learning.baseline import Unhealthy
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.running import capacity
from argosy._faults.check.running.attempts import Attempts
from argosy._faults.check.running.stages import Runner
from argosy._faults.check.temporary.installation import NoPods
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.interrupt import Interrupt, Interrupted
from argosy._kube.objects.errors import ApiError

MAX_STARTS: Final = 12
"""A load that comes and goes must not keep the check busy with installations."""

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
    _tasks: list[asyncio.Task[None]] = field(default_factory=list)
    _serving: dict[Attempts, asyncio.Event] = field(default_factory=dict)
    """The clusters that the runner has, each with the event that has it removed."""
    _has_failed: bool = False

    @contextlib.asynccontextmanager
    async def serve(self, count: int, user: Interrupt, used_bytes: int | None = None) -> AsyncIterator[None]:
        """Give each cluster to the runner once it is ready, and remove them all after the block.

        With `used_bytes`, which is what one cluster takes, their number follows the room on this machine.
        """
        stop = Interrupt(user.is_set, self._ended.is_set)
        for _ in range(count):
            self._start(stop)
        following = [] if used_bytes is None else [background.spawn(self._follow(stop, used_bytes), "room")]
        try:
            yield
        finally:
            self._ended.set()
            await background.cancel_and_wait(*following)
            for each in self._serving.values():
                each.set()
            await asyncio.gather(*self._tasks)

    def _start(self, stop: Interrupt) -> None:
        self._tasks.append(background.spawn(self._keep(stop), "further cluster"))

    def _count(self) -> int | None:
        """Return the number of clusters, unless one is on its way in or out."""
        present = sum(not each.done() for each in self._tasks) + 1
        lost = sum(each.bench.is_lost for each in (self.first, *self._serving))
        return self.runner.lanes if present - lost == self.runner.lanes else None

    async def _follow(self, stop: Interrupt, used_bytes: int) -> None:
        say = self.runner.progress.say
        while True:
            if await capacity.await_move(self._count, used_bytes) is capacity.Move.RETIRE:
                if self.runner.retire_lane(lambda attempts: self._serving[attempts].set()):
                    say("This machine is busy, so a cluster is removed once it has finished its scenario")
            elif self.runner.needs_lane() and len(self._tasks) < MAX_STARTS and not self._has_failed:
                say("Starting a further cluster, because this machine has room for it now")
                self._start(stop)

    async def _keep(self, stop: Interrupt) -> None:
        # The first cluster has already reported what the installation and the baseline find.
        own, logbook, say = Logbook(""), self.first.shared.logbook, self.runner.progress.say
        try:
            async with contextlib.AsyncExitStack() as stack:
                async with self._starting:
                    if stop.is_set() or not self.runner.needs_lane():
                        return
                    self.runner.expect_lane()
                    open_copy = await self.install(stack, own, stop)
                attempts = await open_copy()
                if _describe(attempts.bench) != _describe(self.first.bench):
                    raise Unhealthy("its requests or dependencies were not those of the first")
                if not self._ended.is_set():
                    say(f"The cluster {attempts.bench.settings.cluster} runs scenarios too")
                    self._serving[attempts] = released = asyncio.Event()
                    stack.callback(self._serving.pop, attempts)
                    self.runner.add_lane(attempts)
                    await released.wait()
        except (UserError, ApiError, OSError, Unhealthy, NoPods) as error:
            # The scenarios only take longer without it.
            logbook.notes.append(f"a further cluster was not used: {describe_error(error).partition('\n')[0]}")
            self._has_failed = True
        except Interrupted:
            pass
        logbook.refused += [each for each in own.refused if each not in logbook.refused]


def _describe(bench: Bench) -> object:
    """Return what must be the same on two clusters for a scenario to mean the same."""
    topology = bench.topology
    users = {one.name: set(one.users) for one in topology.dependencies}
    return topology.serving, users, topology.components, topology.others, topology.workers
