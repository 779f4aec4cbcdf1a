"""Decides which piece of work gets a cluster next. With one cluster, they run in the order of their ranks."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from dataclasses import dataclass, field

from argosy._faults.engine.interrupt import Interrupted
from argosy._faults.errors import MachineTrouble


@dataclass(eq=False)
class Turn:
    """The wish of one piece of work for a cluster."""

    rank: int
    is_ready: Callable[[], bool] = lambda: True
    """Returns whether all that it builds on is done. That may change only while some work has its turn."""
    is_alone: bool = False
    """Whether no other work may run beside it."""
    is_final: bool = False
    """Whether it needs the first cluster, and leaves that fit only for other such work."""
    is_movable: bool = True
    """Whether another cluster could do it if its own is lost."""


@dataclass
class Turns[Lane]:
    """The clusters of one check, and the work that waits for them."""

    lanes: list[Lane]
    is_shared: bool = False
    """Whether a further cluster has been started, whose load may explain an outcome."""
    _busy: dict[Lane, Turn] = field(default_factory=dict)
    _waiting: list[Turn] = field(default_factory=list)
    _changed: asyncio.Event = field(default_factory=asyncio.Event)
    _spent: Lane | None = None
    """The first cluster, once final work has had it."""
    _is_closed: bool = False

    @property
    def running(self) -> int:
        """How many pieces of work have a cluster."""
        return len(self._busy)

    def add(self, lane: Lane) -> None:
        """Put a further cluster to use."""
        self.lanes.append(lane)
        self._announce()

    def retire(self, lane: Lane) -> None:
        """Give no more work to a cluster. If it was the first, the next one takes its place."""
        if lane in self.lanes:
            self.lanes.remove(lane)

    def find_spare(self) -> Lane | None:
        """Return a cluster without which all work can still be done, if there is one."""
        fit = self._list_fit(Turn(0))
        return fit[-1] if len(fit) > 1 else None

    async def await_idle(self, lane: Lane) -> None:
        """Wait until a cluster has no work."""
        while lane in self._busy:
            await self._changed.wait()

    async def run_all(self, works: Iterable[Awaitable[None]]) -> None:
        """Await work that takes turns. After an error, none begins, and the first error is raised at the end.

        Running work is never cancelled, because it might leave a fault half injected.
        """
        errors: list[Exception] = []

        async def guard(work: Awaitable[None]) -> None:
            try:
                await work
            except Exception as error:
                errors.append(error)
                self._is_closed = True
                self._announce()

        await asyncio.gather(*map(guard, works))
        if errors:
            raise errors[0]

    @contextlib.asynccontextmanager
    async def take(self, turn: Turn) -> AsyncIterator[Lane]:
        """Wait for a cluster, and keep it during the block.

        Raises Interrupted if other work has failed, and MachineTrouble if no cluster is left for this one.
        """
        self._waiting.append(turn)
        try:
            await asyncio.sleep(0)  # Work that was started at the same moment must be waiting too.
            while (lane := self._find_lane(turn)) is None and not self._is_closed:
                if not self._list_fit(turn):
                    raise MachineTrouble(
                        "the check's temporary clusters stopped running, so some scenarios could not run"
                    )
                await self._changed.wait()
        finally:
            self._waiting.remove(turn)
        if lane is None or self._is_closed:
            raise Interrupted
        self._busy[lane] = turn
        if turn.is_final:
            self._spent = lane
        self._announce()
        try:
            yield lane
        finally:
            del self._busy[lane]
            # Its owner may at once ask for another turn, which should count before the cluster is given away.
            asyncio.get_running_loop().call_soon(self._announce)

    def _find_lane(self, turn: Turn) -> Lane | None:
        """Return the lane that is a turn's now, if it is the next one."""
        if any(each.is_alone for each in self._busy.values()):
            return None
        ready = (each for each in self._waiting if each.is_ready())
        # All work that must be alone goes first, so that the clusters are emptied only once for it.
        for each in sorted(ready, key=lambda each: (not each.is_alone, each.rank)):
            if each.is_alone and self._busy:
                return None  # Nothing new begins, or it would wait for good.
            if own := [lane for lane in self._list_fit(each) if lane not in self._busy]:
                return own[-1] if each is turn else None
        return None

    def _list_fit(self, turn: Turn) -> list[Lane]:
        return self.lanes[:1] if turn.is_final else [each for each in self.lanes if each != self._spent]

    def _announce(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()
