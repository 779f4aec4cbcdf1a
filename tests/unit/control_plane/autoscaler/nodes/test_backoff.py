"""Tests for the increasing backoff of node groups that failed."""

from argosy.control_plane.autoscaler.nodes.backoff import NodeGroupBackoff
from tests.unit.control_plane.autoscaler.nodes_world import SETTINGS


def test_backoff_doubles_up_to_its_maximum_and_resets() -> None:
    backoff = NodeGroupBackoff(SETTINGS)
    assert backoff.record_failure("g", 0, "x", "").duration_s == 300
    assert backoff.record_failure("g", 10, "x", "").duration_s == 300, "still the same failure"
    assert backoff.record_failure("g", 1000, "x", "").duration_s == 600
    assert [backoff.record_failure("g", 1e4 * (n + 1), "x", "").duration_s for n in range(3)] == [1200, 1800, 1800]
    assert backoff.get_active("g", 3e4 + 1799) is not None
    assert backoff.get_active("g", 3e4 + 1800) is None
    backoff.remove_stale(3e4 + 10801)
    assert backoff.record_failure("g", 5e4, "x", "").duration_s == 300
