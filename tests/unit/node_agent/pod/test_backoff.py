"""Tests for exponential backoff."""

from argosy._kube.objects.durations import format_go_duration
from argosy.node_agent.pod.backoff import Backoff


def test_backoff() -> None:
    crashes = Backoff()
    assert crashes.remaining_s("a", 0.0, 0.0) == 0
    crashes.record_failure("a", 0.0)
    assert crashes.remaining_s("a", 5.0, 7.0) == 8.0
    for at in (15.0, 40.0, 90.0, 180.0, 400.0, 500.0):
        crashes.record_failure("a", at)
    assert crashes.delay_s("a") == 300.0
    assert crashes.remaining_s("a", 2000.0, 2000.0) == 0, "ten minutes without a failure"
    crashes.record_failure("a", 2000.0)
    assert crashes.delay_s("a") == 10.0
    crashes.forget("a")
    assert crashes.delay_s("a") == 0.0
    assert (format_go_duration(10), format_go_duration(160), format_go_duration(300)) == ("10s", "2m40s", "5m0s")
