"""Compute how many Jobs a ScaledJob creates in one poll.

The formulas are KEDA's (`pkg/scaling/scaledjob/metrics.go`, `pkg/scaling/executor/scale_jobs.go`).
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Reading

STRATEGIES: Final = ("default", "custom", "accurate", "eager")
CALCULATIONS: Final = ("max", "min", "avg", "sum")


class Work(NamedTuple):
    items: float
    jobs: float
    """The number of Jobs that `items` calls for."""


@dataclass(frozen=True)
class Strategy:
    name: str = "default"
    calculation: str = "max"
    """How the values of several triggers are combined."""
    least: int = 0
    """The number of Jobs that always run, waiting for work."""
    room: int = 100
    """The maximum number of Jobs in addition to `least`."""
    deduction: int = 0
    running_share: float = 0.0
    """The fraction of running Jobs to deduct. Like `deduction`, it applies only to the `custom` strategy."""

    def new_jobs(self, readings: Sequence[Reading], running: int, pending: int) -> int:
        """Return how many Jobs to create. `running` counts all unfinished Jobs, including the `pending` ones."""
        if running < self.least:
            return self.least - running
        work, busy = self._work(readings), running - self.least
        items, wanted = math.ceil(work.items), math.ceil(min(work.jobs, self.room))
        match self.name:
            case "eager":
                return max(0, min(self.room - busy - pending, wanted))
            case "accurate":
                # This strategy assumes that the queue length excludes items that running Jobs have taken.
                count = min(wanted - pending, self.room - busy)
            case "custom":
                count = min(wanted - self.deduction - int(busy * self.running_share), self.room)
            case _:
                count = wanted - busy
        return max(0, min(count, items))

    def _work(self, readings: Sequence[Reading]) -> Work:
        """Combine the readings of the active triggers."""
        works = [Work(each.value, min(each.value / each.goal.amount, self.room)) for each in readings if each.active]
        if not works:
            return Work(0, 0)
        if self.calculation in ("max", "min"):
            return (max if self.calculation == "max" else min)(works, key=lambda work: work.items)
        shares = len(works) if self.calculation == "avg" else 1
        return Work(sum(work.items for work in works) / shares, sum(work.jobs for work in works) / shares)
