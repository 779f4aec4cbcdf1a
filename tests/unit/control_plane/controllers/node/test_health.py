"""Tests that a zone's share of unhealthy nodes sets its eviction rate."""

import pytest

from argosy.control_plane.controllers.node import health


@pytest.mark.parametrize(
    ("statuses", "state"),
    [
        (["True"] * 3, health.NodeZone.NORMAL),
        (["True", "Unknown", "Unknown"], health.NodeZone.NORMAL),
        (["True"] * 2 + ["Unknown"] * 3, health.NodeZone.PARTIAL),
        (["Unknown", "False"], health.NodeZone.FULL),
        ([], health.NodeZone.NORMAL),
    ],
)
def test_zone_states(statuses: list[str], state: health.NodeZone) -> None:
    assert health.zone_state(statuses, 0.55) is state
