"""Finds out how many more runs fit on the machine. How much of a run is waiting depends on the operator."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Final

from argosy._base.host import Clock

SAMPLE_S: Final = 0.5
RAISE_ABOVE: Final = 0.1
LOWER_BELOW: Final = 0.02
"""The idle shares of the CPUs between which the number of further runs stays as it is."""


def read_idle_s() -> float:
    """Return how long the CPUs that this process may use have been idle since boot, on average."""
    names = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    with open("/proc/stat", encoding="ascii") as file:
        ticks = sum(int(fields[4]) for fields in map(str.split, file) if fields[0] in names)
    return ticks / os.sysconf("SC_CLK_TCK") / len(names)


class SpareCpu:
    """Allows one more run for each sample in which the CPUs were partly idle, and one fewer if they were not."""

    def __init__(self, max_runs: int, clock: Clock, read_idle: Callable[[], float] = read_idle_s) -> None:
        self.runs = 0
        """The number of further runs, at most `max_runs`."""
        self._max_runs = max_runs
        self._clock = clock
        self._read_idle = read_idle
        self._sampled_s = clock.monotonic()
        self._idle_s = read_idle()

    def update(self, *, has_backlog: bool) -> None:
        """Take a sample if one is due. Idle CPUs mean nothing unless runs are queued."""
        if (passed_s := self._clock.monotonic() - self._sampled_s) < SAMPLE_S:
            return
        before_s, self._idle_s = self._idle_s, self._read_idle()
        self._sampled_s += passed_s
        share = (self._idle_s - before_s) / passed_s
        if share < LOWER_BELOW:
            self.runs = max(0, self.runs - 1)
        elif share > RAISE_ABOVE and has_backlog:
            self.runs = min(self._max_runs, self.runs + 1)
