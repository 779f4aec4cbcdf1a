"""Gives the trials of fixes their clusters, as the failures that call for them come in."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace

from argosy._faults.check.running.lanes import Lane, use_lane
from argosy._faults.check.running.trials import Series, Trial, try_fix
from argosy._faults.check.running.turns import Turn, Turns


class Fixes:
    """The trials on one state of the manifests. Each patch is on at most one cluster at a time."""

    def __init__(self, turns: Turns[Lane]) -> None:
        self._turns = turns
        self._trials: list[Trial] = []
        self._by_patch = defaultdict[str, Series](Series)

    @property
    def is_idle(self) -> bool:
        """Whether no trial runs or waits."""
        return not any(each.is_served for each in self._by_patch.values())

    async def try_all(self, trials: Sequence[Trial], turn: Turn) -> None:
        """Run trials, except those that join a series which is served already. Raises Interrupted."""
        self._trials += trials
        works = []
        for trial in trials:
            (series := self._by_patch[trial.finding.patch]).add(trial)
            if series.waiting and not series.is_served:
                series.is_served = True
                works.append(self._serve(series, turn))
        await self._turns.run_all(works)

    def share(self, trial: Trial) -> bool:
        """Give a later stage's trial the result of the same trial here, now or later. Return whether there is one."""
        if not any(trial.is_like(each) for each in self._trials):
            return False
        series = self._by_patch[trial.finding.patch]
        if not series.is_served:  # There may be no cluster left to serve it again.
            return series.conclude_known(trial)
        series.add(trial)
        return True

    async def _serve(self, series: Series, turn: Turn) -> None:
        doubtful: list[Trial] = []

        async def try_on(lane: Lane) -> None:
            if not series.waiting:  # The cluster was lost only after the last trial.
                return
            lane.progress.title = f"fix of {series.waiting[0].record.title}" if self._turns.is_shared else None
            doubtful[:] = await try_fix(lane.attempts, series, is_alone=bool(doubtful) or not self._turns.is_shared)
            series.waiting.extendleft(reversed(doubtful))
            if doubtful:
                lane.bench.say("  load could explain that; it will be tried again alone")

        while series.waiting:
            await use_lane(self._turns, replace(turn, is_alone=bool(doubtful)), try_on)
        series.is_served = False
