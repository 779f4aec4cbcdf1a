"""Compares real runs of `make spike` with simulated ones, and saves the real ones so that this can be repeated."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from statistics import median

from tests.bench.table import Table
from tests.spike.calibration import Calibration
from tests.spike.timeline import Timeline

SEEDS = range(1, 10)
COUNT_TOLERANCE = 1
TIME_TOLERANCE = 0.15
TIME_TO_CAPACITY = "time to capacity, s"


@dataclass
class Measurements:
    """Everything that was measured on real clusters."""

    rate: float
    load_s: float
    calibration: Calibration
    timelines: dict[str, Timeline] = field(default_factory=dict)
    """The runs, by the name of their strategy."""


def list_figures(timeline: Timeline) -> dict[str, float | None]:
    """Return the figures that are compared. Times count from the start of the schedule, or else of the load."""
    ahead_s = 0.0 if timeline.schedule_from_s is None else timeline.load_from_s - timeline.schedule_from_s
    *rising, back = timeline.lag()
    times_s = [None if step.at_s is None else step.at_s + ahead_s for step in rising]
    return {
        "peak replicas": timeline.peak_replicas,
        "peak nodes": max(state.nodes for state in timeline.states),
        TIME_TO_CAPACITY: times_s[-1],
        **{f"{step.what}, s": at_s for step, at_s in zip(rising[:-1], times_s, strict=False)},
        f"{back.what}, s": back.at_s,
    }


def compare(title: str, real: Timeline, simulated: Sequence[Timeline]) -> Table:
    """Return a table that sets a real run beside the median and range of simulated ones, and says if they agree."""
    table = Table(f"{title}: real and simulated", ("", "real", "simulated", "least", "most", "agreement"))
    runs = [list_figures(timeline) for timeline in simulated]
    for name, observed in list_figures(real).items():
        values = [value for run in runs if (value := run[name]) is not None]
        if observed is None or len(values) < len(runs):
            table.add(name, observed, None, None, None, "MISS: it did not happen in every run")
            continue
        middle, verdict = median(values), ""
        if name.startswith("peak"):
            verdict = "yes" if abs(middle - observed) <= COUNT_TOLERANCE else "MISS"
        elif name == TIME_TO_CAPACITY:
            error = middle / observed - 1
            verdict = f"{'yes' if abs(error) <= TIME_TOLERANCE else 'MISS'}: {error:+.0%}"
        table.add(name, observed, middle, min(values), max(values), verdict)
    table.notes.append(f"simulated: the median of {len(runs)} seeds; capacity: all asked-for pods are Ready")
    return table
