"""Describes and draws the comparison of simulated replicas with a workload's history."""

from __future__ import annotations

from argosy.simulation.report.charts import MAX_POINTS
from argosy.simulation.report.series import Steps, shorten
from argosy.simulation.result import Backtest, Series
from argosy.simulation.units import format_time


def describe_backtest(test: Backtest) -> str:
    """Return sentences that say what was fitted, and how large the error is."""
    fitted = ", ".join(f"{name}: {value}" for name, value in test.fitted.items())
    sentences = (
        f"The first half of the history of {test.workload} gives {{{fitted}}}." if fitted else "Nothing was fitted.",
        f"The history does not determine {', '.join(test.unfitted)}." if test.unfitted else "",
        f"In the second half ({format_time(test.duration_s)}), the simulated replicas differ from the actual ones by "
        f"{test.mean_error:.2f} on average ({test.relative_error:.1%}), and by at most {test.max_error:g}.",
        "The actual replicas never changed, so this says little." if len(test.actual.values) == 1 else "",
    )
    return " ".join(filter(None, sentences))


def trace_steps(series: Series, end_s: float) -> str:
    """Return the SVG path of a series, in which x is the time and y is the negated value."""
    times_s, values = shorten(Steps.of(series), MAX_POINTS)
    steps = "".join(f"H{time_s:.0f}V{-value:g}" for time_s, value in zip(times_s, values, strict=True))
    return f"M0 {-values[0]:g}{steps}H{end_s:.0f}"
