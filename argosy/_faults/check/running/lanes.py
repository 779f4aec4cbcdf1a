"""One cluster as the scenarios use it, and the single display of progress that all clusters share."""

import asyncio
import contextlib
import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Final

from argosy._base.errors import UserError
from argosy._base.tasks import background
from argosy._faults.check.running.attempts import Attempts
from argosy._faults.check.running.turns import Turn, Turns
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.interrupt import Interrupted
from argosy._faults.errors import MachineTrouble
from argosy._faults.report.progress import Progress
from argosy._kube.objects.errors import ApiError

USUAL_SCENARIO_S: Final = 40.0
WATCH_S: Final = 2.0


class LaneProgress(Progress):
    """The progress of one cluster. Its indented lines name their scenario, because those of others lie between."""

    def __init__(self, shared: Progress, describe_rest: Callable[[], str]) -> None:
        super().__init__(shared.say)
        self._shared, self._describe_rest = shared, describe_rest
        self.title: str | None = None
        """What the cluster is doing, if it is one of several."""

    def say(self, text: str) -> None:
        self._shared.say(f"  {self.title}: {text.lstrip()}" if self.title and text.startswith(" ") else text)

    @property
    def is_due(self) -> bool:
        return self._shared.is_due

    def show(self, status: str) -> None:
        if self.is_due:
            self.say(status + self._describe_rest())


@dataclass(eq=False)
class Lane:
    """A cluster with the application, whose requests are being sent."""

    attempts: Attempts
    progress: LaneProgress

    @classmethod
    def open(cls, attempts: Attempts, shared: Progress, describe_rest: Callable[[], str]) -> Lane:
        """Return the lane for a cluster, which from now on reports to `shared`."""
        attempts.bench.progress = progress = LaneProgress(shared, describe_rest)
        return cls(attempts, progress)

    @property
    def bench(self) -> Bench:
        """That of the cluster."""
        return self.attempts.bench


async def use_lane[T](turns: Turns[Lane], turn: Turn, work: Callable[[Lane], Awaitable[T]]) -> T:
    """Do some work on a cluster. If that stops running meanwhile, retire it, and do the work again on another.

    Raises Interrupted, or MachineTrouble if no other cluster can do it.
    """
    while True:
        async with turns.take(turn) as lane:
            bench = lane.bench
            # A user's step may restart the cluster on purpose, so work that cannot move is not watched.
            watching = [background.spawn(_watch(bench), "cluster's life")] if turn.is_movable else []
            try:
                return await work(lane)
            except Interrupted, ApiError, UserError, OSError:
                with contextlib.suppress(Interrupted):
                    await bench.require_cluster()
                if not bench.is_lost:
                    raise
            finally:
                await background.cancel_and_wait(*watching)
            turns.retire(lane)
            lost = f"the temporary cluster {bench.settings.cluster} stopped running"
            lane.attempts.shared.logbook.notes.append(f"{lost}, and was not used any more")
            if not turn.is_movable:
                raise MachineTrouble(f"{lost}, and no other one had the same version of the application")
            bench.say(f"  {lost}, so its work goes to another one")


async def _watch(bench: Bench) -> None:
    with contextlib.suppress(Interrupted):
        while True:
            await asyncio.sleep(WATCH_S)
            await bench.require_cluster()


def describe_time_left(durations_s: list[float], left: int, lanes: int) -> str:
    """Return the end of a status, with an estimate from how long the scenarios have taken so far."""
    usual_s = (sum(durations_s) + USUAL_SCENARIO_S) / (len(durations_s) + 1)
    return f"; about {math.ceil(usual_s * math.ceil(left / lanes) / 60)} min left" if left else ""
