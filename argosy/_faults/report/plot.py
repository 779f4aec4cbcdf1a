"""Lays out the plot of a report. Its size is bounded by its pixels, however many samples it has."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

TONES: Final = ("acknowledged", "rejected", "unknown", "anomaly")
"""In the order in which they are drawn, so that nothing covers an anomaly."""
WIDTH, LEFT, RIGHT = 1060, 60, 1044
RATE_TOP, RATE_BOTTOM, LATENCY_TOP, LATENCY_BOTTOM, LANES_TOP, LANE_HEIGHT = 62, 172, 204, 324, 360, 36
MAX_BARS, MAX_LANES = 160, 40
MIN_PER_BAR: Final = 20
"""With fewer samples in a bar, a steady rate would seem to jump up and down."""
_EVENT_LEGEND: Final = {"ok": "a pod comes up", "busy": "a pod has trouble or leaves", "bad": "a restart that counts"}
_FASTEST_EXPONENT, _DECADES = -4, 5
_TICKS_S: Final = (1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 4 * 3600, 86400)


class Mark(NamedTuple):
    """One request or operation. All times count from the plot's time 0."""

    at_s: float
    latency_s: float
    tone: str
    pod: str


class Band(NamedTuple):
    """A period, such as that of a fault. `link` is the ID of the element that says more."""

    begun_s: float
    ended_s: float
    label: str
    title: str
    link: str | None = None


class Event(NamedTuple):
    """Something that happened to a pod. `tone` is `ok`, `busy`, or `bad` if it counts against the application."""

    at_s: float
    subject: str
    text: str
    tone: str


class Plot:
    """The SVG coordinates of the samples per second, their latencies, and one lane for each pod."""

    def __init__(
        self,
        noun: str,
        legend: Mapping[str, str],
        end_s: float,
        marks: Sequence[Mark],
        bands: Sequence[Band],
        events: Sequence[Event],
        *,
        start_s: float = 0.0,
    ) -> None:
        """Lay out the time from `start_s`, which may be negative, until `end_s`. There must be a mark."""
        self.noun, self.bands, self.events = noun, bands, events
        self.pointer: Band | None = None
        """A moment to point out."""
        self._legend, self._marks = legend, marks
        self._start_s, self._span_s = start_s, max(1.0, end_s - start_s)
        least_s = self._span_s * max(1 / MAX_BARS, MIN_PER_BAR / len(marks))
        self._bar_s = next((each for each in (0.5, *_TICKS_S) if each >= least_s * 0.9), self._span_s)
        self._bars: defaultdict[int, Counter[str]] = defaultdict(Counter)
        for mark in marks:
            self._bars[int((mark.at_s - start_s) / self._bar_s)][mark.tone] += 1
        self.max_rate = math.ceil(max(bar.total() / self._measure_bar_s(at) for at, bar in self._bars.items()))
        served, harmed = {each.pod for each in marks}, {each.pod for each in marks if each.tone == "anomaly"}
        harmed |= {each.subject for each in events if each.tone == "bad"}
        subjects = sorted({*served, *(event.subject for event in events)} - {""})
        kept = sorted(subjects, key=lambda name: (name not in harmed, name not in served))[:MAX_LANES]
        shown = sorted(kept, key=lambda name: (name not in served, name))
        self.lanes = {name: LANES_TOP + LANE_HEIGHT * row for row, name in enumerate(shown)}
        """The top of each lane. The pods that clients used come first."""
        self.omitted = [name for name in subjects if name not in self.lanes]
        """The pods for which there is no room. Those with an anomaly are the last to be left out."""
        self.bottom = LANES_TOP + LANE_HEIGHT * len(self.lanes)

    def list_legend(self) -> list[tuple[str, str]]:
        """Return each tone that occurs, with the number of its samples and its meaning."""
        counts = Counter(each.tone for each in self._marks)
        return [(tone, f"{counts[tone]:,} {text}") for tone, text in self._legend.items() if counts[tone]]

    def list_event_legend(self) -> list[tuple[str, str]]:
        """Return the tone and the meaning of each kind of event that is drawn."""
        drawn = {each.tone for each in self.events if each.subject in self.lanes}
        return [(tone, text) for tone, text in _EVENT_LEGEND.items() if tone in drawn]

    def x(self, at_s: float) -> float:
        """Return the horizontal position of a time."""
        return round(LEFT + (RIGHT - LEFT) * min(1.0, max(0.0, (at_s - self._start_s) / self._span_s)), 1)

    def latency_y(self, latency_s: float) -> int:
        """Return the vertical position of a latency, on a logarithmic scale."""
        share = (math.log10(max(latency_s, 1e-9)) - _FASTEST_EXPONENT) / _DECADES
        return round(LATENCY_BOTTOM - (LATENCY_BOTTOM - LATENCY_TOP) * min(1.0, max(0.0, share)))

    def list_ticks_s(self) -> range:
        """Return the times to label."""
        step_s = next((each for each in _TICKS_S if self._span_s / each <= 12), 86400)
        return range(math.ceil(self._start_s / step_s) * step_s, int(self._start_s + self._span_s) + 1, step_s)

    def draw(self) -> Iterator[tuple[str, str]]:
        """Yield each tone with the SVG path of its bars, dots and lane marks."""
        shapes: defaultdict[str, set[str]] = defaultdict(set)
        for index, bar in self._bars.items():
            left, right = (self.x(self._start_s + each * self._bar_s) for each in (index, index + 1))
            # A wider gap between bars would look like a time without samples.
            right, y = round(max(left + 1, right - 1), 1), float(RATE_BOTTOM)
            for tone in sorted(bar, key=lambda each: (each != "anomaly", TONES.index(each))):
                height = (RATE_BOTTOM - RATE_TOP) * bar[tone] / self._measure_bar_s(index) / self.max_rate
                shapes[tone].add(f"M{left} {y - height:.1f}H{right}V{y:.1f}H{left}z")
                y -= height
        for mark in self._marks:
            x = int(self.x(mark.at_s)) // 2 * 2
            shapes[mark.tone].add(f"M{x} {self.latency_y(mark.latency_s) // 2 * 2}h2v2h-2z")
            if mark.pod in self.lanes:
                shapes[mark.tone].add(f"M{x} {self.lanes[mark.pod] + 22}h2v11h-2z")
        yield from ((tone, "".join(sorted(shapes[tone]))) for tone in TONES if shapes[tone])

    def _measure_bar_s(self, index: int) -> float:
        """Return a bar's length. The last one is shorter, but not so short that one sample would tower over all."""
        return min(self._bar_s, max(self._bar_s / 4, self._span_s - index * self._bar_s))
