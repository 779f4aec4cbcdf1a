"""Tests for how many Jobs each scaling strategy creates."""

import pytest

from argosy.control_plane.autoscaler.event_driven.scaled_jobs.strategy import JobScalingStrategy
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import MetricTarget


@pytest.mark.parametrize(
    ("strategy", "items", "running", "pending", "new"),
    [
        (JobScalingStrategy(max_extra_jobs=3), 10, 0, 0, 3),
        (JobScalingStrategy(max_extra_jobs=3), 10, 1, 0, 2),
        (JobScalingStrategy(), 2, 3, 0, 0),
        (JobScalingStrategy(min_jobs=2), 0, 1, 0, 1),
        (JobScalingStrategy(min_jobs=2), 3, 2, 0, 3),
        (JobScalingStrategy("accurate", max_extra_jobs=10), 3, 4, 1, 2),
        (JobScalingStrategy("accurate", max_extra_jobs=5), 3, 4, 1, 1),
        (JobScalingStrategy("eager", max_extra_jobs=10), 3, 4, 0, 3),
        (JobScalingStrategy("eager", max_extra_jobs=10), 8, 4, 1, 5),
        (JobScalingStrategy("eager"), 0, 0, 0, 0),
        (JobScalingStrategy("custom", queue_length_deduction=1, running_job_fraction=0.5), 10, 5, 0, 7),
    ],
)
def test_each_strategy_computes_the_number_of_new_jobs(
    strategy: JobScalingStrategy, items: int, running: int, pending: int, new: int
) -> None:
    assert strategy.count_jobs_to_create([MetricTarget(1).make_reading(items)], running, pending) == new


@pytest.mark.parametrize(("calculation", "new"), [("max", 2), ("min", 6), ("sum", 8), ("avg", 4)])
def test_multiple_scalers_calculation_combines_active_triggers(calculation: str, new: int) -> None:
    readings = [
        MetricTarget(10).make_reading(20),
        MetricTarget(1).make_reading(6),
        MetricTarget(1, activation_threshold=50).make_reading(40),
    ]
    assert JobScalingStrategy(calculation=calculation).count_jobs_to_create(readings, 0, 0) == new
