"""Tests the messages that a waiting run sends."""

from argosy._faults.explore.core.findings import Failure
from argosy._faults.explore.run.job import Waiting
from argosy._faults.explore.run.waiting import WaitingReporter


def test_the_first_wait_and_the_first_failure_are_reported_once() -> None:
    sent: list[Waiting] = []
    reporter = WaitingReporter(sent.append)
    reporter.on_tick(is_busy=True)
    failure = Failure("differs", 1, [])
    for suspected in (None, None, failure, None, failure):
        reporter.report_idle(suspected)
        reporter.on_tick(is_busy=False)
    assert sent == [Waiting(), Waiting(failure)]


def test_the_load_follows_the_operator() -> None:
    sent: list[Waiting] = []
    reporter = WaitingReporter(sent.append)
    reporter.report_idle(None)
    for is_busy, load in ((True, 1.0), (False, 0.0)):
        for _ in range(200):
            reporter.on_tick(is_busy=is_busy)
        assert sent[-1].load == load
    assert len(sent) < 50
