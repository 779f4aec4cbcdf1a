"""Keeps what the application's pods have used throughout a check, and when faults were in effect. This is pure."""

import contextlib
import math
from collections import deque
from collections.abc import Callable, Iterator
from typing import Final

from argosy._faults.engine.judges.growth import Gauge, Reading, Resource, Series
from argosy._faults.engine.judges.leaks import LeakFacts

MAX_READINGS: Final = 1000
MAX_GAUGES: Final = 2000
MAX_FAULTS: Final = 1000
SETTLING_S: Final = 1.0
"""How long after a fault pools take to connect again."""


class UsageLog:
    """The readings of one cluster."""

    def __init__(self) -> None:
        self.is_watching = False
        """Whether suspects are being watched, which takes more readings."""
        self.asked: set[str] = set()
        """The workloads about which a node was asked."""
        self.unread: dict[tuple[str, str], str] = {}
        """Why a volume cannot be read, by its workload and name."""
        self.examined: set[tuple[str, Resource]] = set()
        """The workload and resource of each suspect that has been watched. A check's clusters share it."""
        self.found = LeakFacts()
        """What this cluster's search for leaks has observed, which a repetition must not lose."""
        self._readings: dict[Gauge, deque[Reading]] = {}
        self._faults: deque[list[float]] = deque(maxlen=MAX_FAULTS)

    def add(self, gauge: Gauge, reading: Reading) -> None:
        """Take a reading. If there are too many gauges, the one that was read longest ago is dropped."""
        self._readings[gauge] = readings = self._readings.pop(gauge, None) or deque(maxlen=MAX_READINGS)
        readings.append(reading)
        if len(self._readings) > MAX_GAUGES:
            del self._readings[next(iter(self._readings))]

    def list_series(self, since_s: float = 0.0) -> list[Series]:
        """Return the readings since a time."""
        recent = (pair for pair in self._readings.items() if pair[1][-1].at_s >= since_s)
        return [Series(gauge, [each for each in own if each.at_s >= since_s]) for gauge, own in recent]

    def find_first(self, gauge: Gauge) -> Reading:
        """Return the oldest reading of a gauge that has been read."""
        return self._readings[gauge][0]

    @contextlib.contextmanager
    def mark_fault(self, now: Callable[[], float]) -> Iterator[None]:
        """Note that a fault is in effect during a block."""
        self._faults.append(span := [now(), math.inf])
        try:
            yield
        finally:
            span[1] = now() + SETTLING_S

    def is_calm(self, since_s: float, until_s: float) -> bool:
        """Return whether no fault was in effect between two times."""
        return not any(begun_s < until_s and since_s < ended_s for begun_s, ended_s in self._faults)
