"""Tests for the decaying histogram: percentiles, half-lives and checkpoints."""

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy.control_plane.autoscaler.vertical.histogram import CPU_BUCKETS, MEMORY_BUCKETS, DecayingHistogram

NOW = 1_700_000_000.0


DAY_S = 86_400.0


@given(st.floats(0, 999), st.floats(1, 100))
def test_a_percentile_is_at_most_a_bucket_too_high(value: float, weight: float) -> None:
    histogram = DecayingHistogram(CPU_BUCKETS)
    histogram.add(value, weight, NOW)
    found = histogram.percentile(0.9)
    assert value <= found * (1 + 1e-9)
    assert found <= max(CPU_BUCKETS.first_size, value * 1.05 + CPU_BUCKETS.first_size) * (1 + 1e-9)


@given(
    st.lists(st.tuples(st.floats(0.001, 100), st.floats(0, 30 * DAY_S)), min_size=1, max_size=30), st.floats(0.01, 1)
)
def test_percentiles_are_those_of_a_weighted_list(samples: list[tuple[float, float]], share: float) -> None:
    histogram = DecayingHistogram(CPU_BUCKETS)
    for value, at_s in samples:
        histogram.add(value, 1.0, at_s)
    weighed = sorted((CPU_BUCKETS.find_bucket(value), 2.0 ** (at_s / DAY_S)) for value, at_s in samples)
    total, sum_ = sum(weight for _, weight in weighed), 0.0
    wanted = set()
    for bucket, weight in weighed:
        sum_ += weight
        # If the sum equals the share within rounding error, either neighbouring bucket is correct.
        if sum_ >= share * total * (1 - 1e-6):
            wanted.add(CPU_BUCKETS.bucket_start(bucket + 1))
        if sum_ >= share * total * (1 + 1e-6):
            break
    assert any(math.isclose(histogram.percentile(share), each) for each in wanted)


def test_the_past_weighs_half_as_much_each_half_life() -> None:
    histogram = DecayingHistogram(CPU_BUCKETS)
    histogram.add(4.0, 1.0, NOW)
    histogram.add(1.0, 1.0, NOW + 10 * DAY_S)
    assert histogram.percentile(0.9) < 1.1
    assert histogram.percentile(0.9999) > 4.0


def test_subtracting_a_sample_undoes_adding_it() -> None:
    histogram = DecayingHistogram(MEMORY_BUCKETS)
    histogram.add(1e9, 1.0, NOW)
    histogram.subtract(1e9, 1.0, NOW)
    assert histogram.is_empty and histogram.percentile(0.5) == 0.0


def test_histogram_round_trips_through_a_checkpoint() -> None:
    histogram, other = DecayingHistogram(CPU_BUCKETS), DecayingHistogram(CPU_BUCKETS)
    for index in range(100):
        histogram.add(index / 10, 1.0, NOW + index * 3600)
    other.restore(*histogram.checkpoint())
    for share in (0.1, 0.5, 0.9):
        assert math.isclose(histogram.percentile(share), other.percentile(share))
    with pytest.raises(ValueError, match="out of range"):
        other.restore({100_000: 1}, 1.0, NOW)
