"""Tests that a zone's share of unhealthy nodes sets its eviction rate."""

import pytest

from argosy.control_plane.controllers.node import health


@pytest.mark.parametrize(
    ("statuses", "state"),
    [
        (["True"] * 3, health.ZoneState.NORMAL),
        (["True", "Unknown", "Unknown"], health.ZoneState.NORMAL),
        (["True"] * 2 + ["Unknown"] * 3, health.ZoneState.PARTIAL),
        (["Unknown", "False"], health.ZoneState.FULL),
        ([], health.ZoneState.NORMAL),
    ],
)
def test_zone_states(statuses: list[str], state: health.ZoneState) -> None:
    assert health.zone_state(statuses, 0.55) is state
