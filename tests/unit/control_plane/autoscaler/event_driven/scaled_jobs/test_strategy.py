"""Tests for how many Jobs each scaling strategy creates."""

import pytest

from argosy.control_plane.autoscaler.event_driven.scaled_jobs.strategy import Strategy
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Goal


@pytest.mark.parametrize(
    ("strategy", "items", "running", "pending", "new"),
    [
        (Strategy(room=3), 10, 0, 0, 3),
        (Strategy(room=3), 10, 1, 0, 2),
        (Strategy(), 2, 3, 0, 0),
        (Strategy(least=2), 0, 1, 0, 1),
        (Strategy(least=2), 3, 2, 0, 3),
        (Strategy("accurate", room=10), 3, 4, 1, 2),
        (Strategy("accurate", room=5), 3, 4, 1, 1),
        (Strategy("eager", room=10), 3, 4, 0, 3),
        (Strategy("eager", room=10), 8, 4, 1, 5),
        (Strategy("eager"), 0, 0, 0, 0),
        (Strategy("custom", deduction=1, running_share=0.5), 10, 5, 0, 7),
    ],
)
def test_each_strategy_computes_the_number_of_new_jobs(
    strategy: Strategy, items: int, running: int, pending: int, new: int
) -> None:
    assert strategy.new_jobs([Goal(1).reading(items)], running, pending) == new


@pytest.mark.parametrize(("calculation", "new"), [("max", 2), ("min", 6), ("sum", 8), ("avg", 4)])
def test_multiple_scalers_calculation_combines_active_triggers(calculation: str, new: int) -> None:
    readings = [Goal(10).reading(20), Goal(1).reading(6), Goal(1, activation=50).reading(40)]
    assert Strategy(calculation=calculation).new_jobs(readings, 0, 0) == new
