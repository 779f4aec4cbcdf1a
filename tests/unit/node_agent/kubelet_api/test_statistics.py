"""Tests for computing rates from counters."""

from argosy.node_agent.kubelet_api.statistics import compute_rates


def test_a_counter_that_went_back_gives_no_rate() -> None:
    """Clients parse `usageNanoCores` as unsigned, and reject the whole summary if it is negative."""
    before = {"busy": 100, "idle": 5, "reset": 900}
    assert compute_rates(before, {"busy": 300, "idle": 5, "reset": 100, "new": 7}, 2.0) == {"busy": 100, "idle": 0}
