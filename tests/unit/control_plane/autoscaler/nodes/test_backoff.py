"""Tests for the increasing backoff of node groups that failed."""

from argosy.control_plane.autoscaler.nodes.backoff import Backoff
from tests.unit.control_plane.autoscaler.nodes_world import SETTINGS


def test_backoff_doubles_up_to_its_maximum_and_resets() -> None:
    backoff = Backoff(SETTINGS)
    assert backoff.fail("g", 0, "x", "").length_s == 300
    assert backoff.fail("g", 10, "x", "").length_s == 300, "still the same failure"
    assert backoff.fail("g", 1000, "x", "").length_s == 600
    assert [backoff.fail("g", 1e4 * (n + 1), "x", "").length_s for n in range(3)] == [1200, 1800, 1800]
    assert backoff.current("g", 3e4 + 1799) is not None
    assert backoff.current("g", 3e4 + 1800) is None
    backoff.forget_old(3e4 + 10801)
    assert backoff.fail("g", 5e4, "x", "").length_s == 300
