"""Test that combining and shortening step series keeps their values and their peaks."""

import numpy as np

from argosy._faults.simulation.report.series import Steps, add_series, shorten, take_highest
from argosy._faults.simulation.result import Series
from tests.page.studies import steps


def test_series_with_different_times_add_up_and_return_to_exactly_zero() -> None:
    total = add_series([steps({0: 0.1, 10: 0}), steps({5: 0.2, 10: 0.7, 20: 0}), Series()])
    assert (total.times_s.tolist(), total.values.tolist()) == ([0, 5, 10, 20], [0.1, 0.3, 0.7, 0])


def test_shortening_keeps_a_one_second_peak_and_dip_in_a_day() -> None:
    times_s = np.arange(86_400.0)
    values = 100 + times_s % 7
    values[[40_000, 70_001]] = 900, 1
    short = shorten(Steps(times_s, values), 300)
    assert len(short.times_s) <= 300
    assert short.values_at(np.array([0, 40_000, 70_001, 86_399])).tolist() == [100, 900, 1, values[-1]]
    assert short.values_at(np.array([41_000])) < 110


def test_the_highest_of_several_series_keeps_short_peaks_when_it_is_resampled() -> None:
    parts = [Steps.of(steps({0: 1, 50: 9, 51: 1, 100: 1})), Steps.of(steps({0: 2, 80: 0}))]
    assert take_highest(parts, 100).values.tolist() == [2, 9, 2, 1, 1]
    assert take_highest(parts, 4).values.tolist() == [2, 9, 2, 1]
