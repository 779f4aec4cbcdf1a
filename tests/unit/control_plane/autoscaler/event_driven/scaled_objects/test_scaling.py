"""Tests for turning trigger demands into a replica count within the limits."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy.control_plane.autoscaler.event_driven.scaled_objects.scaling import ScalingLimits, decide_replicas
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import IDLE_DEMAND, ReplicaDemand

LIMITS = ScalingLimits(0, 10, 300.0)


@pytest.mark.parametrize(
    ("current", "demands", "idle_s", "expected"),
    [
        (0, [ReplicaDemand(3, True)], 0, 3),
        (2, [ReplicaDemand(3, True), ReplicaDemand(5, True)], 0, 5),
        (2, [ReplicaDemand(30, True)], 0, 10),
        (5, [ReplicaDemand(2, True)], 0, 2),
        (3, [IDLE_DEMAND], 100, 3),  # cooling down
        (3, [IDLE_DEMAND], 301, 0),
        (0, [IDLE_DEMAND], 0, 0),
        (3, [None], 1000, 3),  # trigger unavailable: hold
        (3, [None, ReplicaDemand(5, True)], 0, 5),  # scale up on the working trigger
        (3, [None, ReplicaDemand(1, True)], 0, 3),  # but never down
    ],
)
def test_demands_determine_the_replica_count(
    current: int, demands: list[ReplicaDemand | None], idle_s: float, expected: int
) -> None:
    assert decide_replicas(current, demands, LIMITS, idle_s=idle_s).replicas == expected


demands = st.one_of(st.none(), st.builds(ReplicaDemand, st.integers(0, 10**6), st.booleans()))


@given(
    st.integers(0, 50),
    st.lists(demands, min_size=1, max_size=4),
    st.integers(0, 5),
    st.integers(5, 20),
    st.floats(0, 1e4),
)
def test_replicas_always_stay_within_the_limits(
    current: int, asked: list[ReplicaDemand | None], least: int, most: int, idle_s: float
) -> None:
    found = decide_replicas(min(current, most), asked, ScalingLimits(least, most, 300.0), idle_s=idle_s)
    assert least <= found.replicas <= most
    if None in asked and current <= most:
        assert found.replicas >= min(current, most), "never down while something cannot be asked"
