"""Converts the samples of a series to rates per second in order of time, and adds series up."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import pairwise
from statistics import median
from typing import Final

import numpy as np

from argosy.simulation.inputs.load.series import LoadFormat, Samples, Series, TimeBase, split_words
from argosy.simulation.inputs.values import MAX_RATE_PER_S, format_duration, quote
from argosy.simulation.scenario import Load, ScenarioError

STEP_S: Final = 0.001
"""How long a step between two values with the same time takes."""
_PERIODS_S: Final = {"per-second": 1.0, "per-minute": 60.0, "per-hour": 3600.0}
_COUNTER_SUFFIXES: Final = ("_total", "_count")
_COUNTER_NAME: Final = re.compile(r"total|_count|counter|cumulative", re.IGNORECASE)
_LARGE_COUNT: Final = 50_000
_GAP_STEPS: Final = 5


@dataclass(frozen=True, kw_only=True)
class Rates:
    """Rates per second at strictly increasing times."""

    times_s: Sequence[float]
    rates_per_s: Sequence[float]
    time_base: TimeBase = "offset"
    assumptions: Sequence[str] = ()

    @cached_property
    def step_s(self) -> float:
        """The usual time between two points, or 0 if there is only one."""
        return _usual_step_s(self.times_s)


def _usual_step_s(times_s: Sequence[float]) -> float:
    return median([later - earlier for earlier, later in pairwise(times_s)] or [0.0])


def read_rates(series: Series, options: LoadFormat) -> Rates:
    """Parse a series and convert it to rates per second. Raises ScenarioError."""
    samples = series.read()
    points = _sort_points(samples, options.duplicates)
    if not points:
        raise ScenarioError(f"{series.file}: {quote(series.name)} has no values; fill it in, or remove it")
    times_s, values = [time_s for time_s, _, _ in points], [value for _, value, _ in points]
    assumptions = [*samples.assumptions, *_describe_repairs(samples, times_s)]
    meaning = options.values or _find_meaning(series, samples, values, points[-1][2], assumptions)
    if meaning in ("counter", "per-row") and len(points) == 1:
        raise ScenarioError(
            f"{samples.locate(points[0][2])}: a rate cannot be computed from one count; add more rows"
        )
    if meaning == "counter":
        # A counter that falls was reset to 0, as when its pod restarts.
        rises = [later - earlier if later >= earlier else later for earlier, later in pairwise(values)]
        rates = [rise / (end - start) for rise, (start, end) in zip(rises, pairwise(times_s), strict=True)]
        rates.insert(0, rates[0])
    else:
        period_s = (
            _usual_step_s(times_s) if meaning == "per-row" else _PERIODS_S.get(meaning, samples.period_s or 1.0)
        )
        rates = [value / period_s for value in values]
    for rate, (_, _, index) in zip(rates, points, strict=True):
        if rate > MAX_RATE_PER_S:
            raise ScenarioError(
                f"{samples.locate(index)}: {rate:,.0f} per second is above the limit of {MAX_RATE_PER_S:,}; "
                "correct it, or say what the values are with --values"
            )
    if (start_s := min(samples.times_s)) < times_s[0]:  # A gap at the start must not move the simulated clock.
        times_s, rates = [start_s, *times_s], [rates[0], *rates]
    return Rates(times_s=times_s, rates_per_s=rates, time_base=samples.time_base, assumptions=assumptions)


def _sort_points(samples: Samples, duplicates: str) -> list[tuple[float, float, int]]:
    """Return the time, value and index of the samples that have a value, with strictly increasing times."""
    points: list[tuple[float, float, int]] = []
    order = range(len(samples.times_s))
    is_newest_first = samples.times_s[0] > samples.times_s[-1]
    for index in sorted(reversed(order) if is_newest_first else order, key=samples.times_s.__getitem__):
        time_s, value = samples.times_s[index], samples.values[index]
        if value is None:
            continue
        if not 0 <= value < float("inf"):
            raise ScenarioError(f"{samples.locate(index)}: the load cannot be {value:g}; correct it, or remove it")
        if not points or time_s > points[-1][0]:
            points.append((time_s, value, index))
        elif duplicates == "step":
            points.append((points[-1][0] + STEP_S, value, index))
        elif duplicates:
            points[-1] = (time_s, value + (points[-1][1] if duplicates == "sum" else 0), index)
        elif value != points[-1][1]:
            raise ScenarioError(
                f"{samples.locate(index)} has the same time as {samples.locate(points[-1][2])}, but another value. "
                "Pass `--duplicates step` if the load jumps there, `--duplicates sum` to add the values, or "
                "`--duplicates last` to keep the last. If the clocks went back, export the times in UTC"
            )
    return points


def _describe_repairs(samples: Samples, times_s: Sequence[float]) -> list[str]:
    found = []
    if empty := sum(value is None for value in samples.values):
        found.append(f"Empty or NaN values ({empty}) are filled in from their neighbors. Write 0 for no load.")
    if repeated := len(samples.values) - empty - len(times_s):
        found.append(f"Rows that repeat a time ({repeated}) are merged. Change this with --duplicates.")
    steps = [later - earlier for earlier, later in pairwise(samples.times_s)]
    if min(steps, default=0) < 0 < max(steps, default=0):
        found.append("The rows were out of order, and are sorted by time.")
    longest_s = max((later - earlier for earlier, later in pairwise(times_s)), default=0.0)
    if samples.time_base == "date" and longest_s > _GAP_STEPS * _usual_step_s(times_s):
        found.append(f"Gaps of up to {format_duration(longest_s)} are bridged. Add rows with 0 for no load.")
    return found


def _find_meaning(
    series: Series, samples: Samples, values: Sequence[float], last: int, assumptions: list[str]
) -> str:
    """Return `counter` for a Prometheus counter, or else an empty string, and add what this assumes.

    Raises ScenarioError if the values could be either counts or rates.
    """
    if samples.period_s is not None or re.search(r"rate\w*[(:]|:rate", series.name):
        return ""
    if "increase(" in series.name:
        raise ScenarioError(
            f"{series.file}: {quote(series.name)} is a count, not a rate. Export rate() instead, or pass "
            "`--values per-minute`, `--values per-hour` or `--values per-row`"
        )
    falls = sum(later < earlier for earlier, later in pairwise(values))
    rises = sum(later > earlier for earlier, later in pairwise(values))
    if series.labels.get("__name__", "").endswith(_COUNTER_SUFFIXES) and falls <= max(1, len(values) // 10):
        assumptions.append("A metric that ends in _total or _count is a counter. Change this with --values.")
        return "counter"
    is_suspect = _COUNTER_NAME.search(series.name) or (rises >= 3 and max(values) >= _LARGE_COUNT)
    if is_suspect and rises >= 2 and falls <= rises // 10:
        raise ScenarioError(
            f"{samples.locate(last)}: {quote(series.name)} keeps rising, to {values[-1]:,.0f} here. Pass "
            "`--values counter` if it is a running total, or `--values per-second` if it is a rate"
        )
    if "count" in split_words(series.metric):
        raise ScenarioError(
            f"{samples.locate(last)}: {quote(series.name)} is a count, but not over a known time. Pass "
            "`--values per-row` if each row counts its own interval, or else `--values per-second`"
        )
    assumptions.append("The values are per second. Change this with --values.")
    return ""


def add_up(parts: Sequence[Rates], *, is_stepped: bool) -> Rates:
    """Return the sum of series, such as those of a workload's pods. Each counts only from its first to last point."""
    if len(parts) == 1:
        return parts[0]
    times_s = np.unique(np.concatenate([part.times_s for part in parts]))
    total = np.zeros(len(times_s))
    for part in parts:
        # A series that was sampled a little earlier or later than the others has not begun or ended in between.
        margin_s = part.step_s * 0.99
        start = np.searchsorted(times_s, part.times_s[0] - margin_s)
        end = np.searchsorted(times_s, part.times_s[-1] + margin_s, side="right")
        if is_stepped:
            before = np.searchsorted(part.times_s, times_s[start:end], side="right") - 1
            total[start:end] += np.asarray(part.rates_per_s)[np.maximum(before, 0)]
        else:
            total[start:end] += np.interp(times_s[start:end], part.times_s, part.rates_per_s)
    assumptions = [text for part in parts for text in part.assumptions]
    return replace(parts[0], times_s=times_s.tolist(), rates_per_s=total.tolist(), assumptions=assumptions)


def build_load(rates: Rates, origin_s: float, duration_s: float, scale: float, *, is_stepped: bool) -> Load:
    """Return the part of a series that starts at `origin_s` and lasts `duration_s`, multiplied by `scale`."""
    points: list[tuple[float, float]] = []
    for time_s, rate in zip(rates.times_s, rates.rates_per_s, strict=True):
        if is_stepped and points:
            points.append((round(time_s - origin_s, 6), points[-1][1]))
        points.append((round(time_s - origin_s, 6), rate * scale))
    whole = Load(times_s=tuple(time_s for time_s, _ in points), rates_per_s=tuple(rate for _, rate in points))
    kept = [(0.0, whole.rate_at(0))]
    for point in [
        *(point for point in points if 0 < point[0] <= duration_s),
        (duration_s, whole.rate_at(duration_s)),
    ]:
        if len(kept) > 1 and kept[-2][1] == kept[-1][1] == point[1]:
            kept[-1] = point
        elif point != kept[-1]:
            kept.append(point)
    return Load(times_s=tuple(time_s for time_s, _ in kept), rates_per_s=tuple(rate for _, rate in kept))
