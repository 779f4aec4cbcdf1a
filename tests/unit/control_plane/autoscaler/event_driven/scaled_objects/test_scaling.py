"""Tests for turning trigger demands into a replica count within the limits."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy.control_plane.autoscaler.event_driven.scaled_objects.scaling import Limits, decide
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import IDLE, Demand

LIMITS = Limits(0, 10, 300.0)


@pytest.mark.parametrize(
    ("current", "demands", "idle_s", "expected"),
    [
        (0, [Demand(3, True)], 0, 3),
        (2, [Demand(3, True), Demand(5, True)], 0, 5),
        (2, [Demand(30, True)], 0, 10),
        (5, [Demand(2, True)], 0, 2),
        (3, [IDLE], 100, 3),  # cooling down
        (3, [IDLE], 301, 0),
        (0, [IDLE], 0, 0),
        (3, [None], 1000, 3),  # trigger unavailable: hold
        (3, [None, Demand(5, True)], 0, 5),  # scale up on the working trigger
        (3, [None, Demand(1, True)], 0, 3),  # but never down
    ],
)
def test_demands_determine_the_replica_count(
    current: int, demands: list[Demand | None], idle_s: float, expected: int
) -> None:
    assert decide(current, demands, LIMITS, idle_s=idle_s).replicas == expected


demands = st.one_of(st.none(), st.builds(Demand, st.integers(0, 10**6), st.booleans()))


@given(
    st.integers(0, 50),
    st.lists(demands, min_size=1, max_size=4),
    st.integers(0, 5),
    st.integers(5, 20),
    st.floats(0, 1e4),
)
def test_replicas_always_stay_within_the_limits(
    current: int, asked: list[Demand | None], least: int, most: int, idle_s: float
) -> None:
    found = decide(min(current, most), asked, Limits(least, most, 300.0), idle_s=idle_s)
    assert least <= found.replicas <= most
    if None in asked and current <= most:
        assert found.replicas >= min(current, most), "never down while something cannot be asked"
