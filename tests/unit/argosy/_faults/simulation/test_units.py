"""Test that rounding never hides a loss."""

import math

from argosy._faults.simulation.units import format_count, format_percent, format_time


def test_small_and_nearly_complete_losses_are_not_rounded_away() -> None:
    fractions = (0, 1e-9, 0.00001, 0.00123, 0.04166, 0.9999, 1)
    assert [*map(format_percent, fractions)] == ["0%", "<0.001%", "0.001%", "0.12%", "4.17%", ">99.9%", "100%"]
    assert [*map(format_count, (0, 0.2, 0.5, 1234.4))] == ["0", "<1", "<1", "1,234"]


def test_times_keep_every_unit() -> None:
    assert [*map(format_time, (0, 59.7, 3605, 90_000, math.inf))] == ["0s", "1m", "1h5s", "25h", "never"]
