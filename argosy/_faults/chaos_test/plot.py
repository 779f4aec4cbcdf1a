"""Lays out the plot of a test's report. Its size is bounded by its pixels, however long the history is."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Final

from argosy._faults.chaos_test.history import ClientOperation
from argosy._faults.chaos_test.result import ChaosTestResult

OUTCOMES: Final = ("acknowledged", "rejected", "unknown", "anomaly")
"""In the order in which they are drawn, so that nothing covers an anomaly."""
WIDTH, LEFT, RIGHT = 1060, 96, 1050
RATE_TOP, RATE_BOTTOM, LATENCY_TOP, LATENCY_BOTTOM, LANES_TOP, LANE_HEIGHT = 62, 172, 204, 324, 356, 28
MAX_BARS, MAX_LANES = 160, 12
_FASTEST_EXPONENT, _DECADES = -4, 5
_TICKS_S: Final = (1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 4 * 3600, 86400)


class Plot:
    """The SVG coordinates of a result's operations per second, latencies, and one lane for each pod."""

    def __init__(self, result: ChaosTestResult) -> None:
        self._result, self._span_s = result, max(1.0, result.elapsed_s)
        self._odd = {(each.begun, each.value) for anomaly in result.anomalies for each in anomaly.operations}
        self._bar_s = next((each for each in (0.25, 0.5, *_TICKS_S) if self._span_s / each <= MAX_BARS), self._span_s)
        self._bars: defaultdict[int, Counter[str]] = defaultdict(Counter)
        for operation in result.operations:
            self._bars[int(operation.begun_s / self._bar_s)][self._outcome(operation)] += 1
        self.max_rate = math.ceil(max((bar.total() for bar in self._bars.values()), default=1) / self._bar_s)
        served = {each.pod for each in result.operations}
        subjects = sorted({*served, *(event.subject for event in result.events)} - {""})
        shown = sorted(subjects, key=lambda name: name not in served)[:MAX_LANES]
        self.lanes = {name: LANES_TOP + LANE_HEIGHT * row for row, name in enumerate(shown)}
        """The top of each lane. The pods that clients used come first."""
        self.bottom = LANES_TOP + LANE_HEIGHT * len(self.lanes)

    def x(self, at_s: float) -> float:
        """Return the horizontal position of a time."""
        return round(LEFT + (RIGHT - LEFT) * min(1.0, at_s / self._span_s), 1)

    def latency_y(self, latency_s: float) -> int:
        """Return the vertical position of a latency, on a logarithmic scale."""
        share = (math.log10(max(latency_s, 1e-9)) - _FASTEST_EXPONENT) / _DECADES
        return round(LATENCY_BOTTOM - (LATENCY_BOTTOM - LATENCY_TOP) * min(1.0, max(0.0, share)))

    def list_ticks_s(self) -> range:
        """Return the times to label."""
        return range(0, int(self._span_s) + 1, next((each for each in _TICKS_S if self._span_s / each <= 12), 86400))

    def draw(self) -> Iterator[tuple[str, str]]:
        """Yield each outcome with the SVG path of its bars, dots and lane marks."""
        shapes: defaultdict[str, set[str]] = defaultdict(set)
        for index, bar in self._bars.items():
            left, right, y = self.x(index * self._bar_s), self.x((index + 0.85) * self._bar_s), float(RATE_BOTTOM)
            for outcome in sorted(bar, key=lambda each: (each != "anomaly", OUTCOMES.index(each))):
                height = (RATE_BOTTOM - RATE_TOP) * bar[outcome] / self._bar_s / self.max_rate
                shapes[outcome].add(f"M{left} {y - height:.1f}H{right}V{y:.1f}H{left}z")
                y -= height
        for operation in self._result.operations:
            x, marks = int(self.x(operation.begun_s)) // 2 * 2, shapes[self._outcome(operation)]
            marks.add(f"M{x} {self.latency_y(operation.ended_s - operation.begun_s) // 2 * 2}h2v2h-2z")
            if operation.pod in self.lanes:
                marks.add(f"M{x} {self.lanes[operation.pod] + 10}h2v12h-2z")
        yield from ((outcome, "".join(sorted(shapes[outcome]))) for outcome in OUTCOMES if shapes[outcome])

    def _outcome(self, operation: ClientOperation) -> str:
        return "anomaly" if (operation.begun, operation.value) in self._odd else operation.outcome
