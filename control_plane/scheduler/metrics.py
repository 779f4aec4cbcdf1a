"""The scheduler's Prometheus metrics. Names, labels and buckets are upstream's (pkg/scheduler/metrics)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from argosy.control_plane.scheduler.queue import SchedulingQueue
from argosy.daemon.exposition import Lines, family, histogram
from argosy.wire.histogram import Histogram

ATTEMPT_BOUNDS: Final = tuple(0.001 * 2.0**step for step in range(15))
WAIT_BOUNDS: Final = tuple(0.01 * 2.0**step for step in range(20))
MANY_ATTEMPTS: Final = 15
"""The number of scheduling attempts from which pods share one value of the `attempts` label."""


class Metrics:
    def __init__(self, queue: SchedulingQueue) -> None:
        self._queue = queue
        self.decided = Histogram(ATTEMPT_BOUNDS)
        """The seconds spent choosing a node."""
        self.attempted = Histogram(ATTEMPT_BOUNDS, ("profile", "result"))
        """The seconds that an attempt took, including the binding if a node was found."""
        self._scheduled = Histogram(WAIT_BOUNDS, ("attempts",))

    def scheduled(self, waited_s: float, attempts: int) -> None:
        self._scheduled.observe(
            max(0.0, waited_s), str(attempts) if attempts < MANY_ATTEMPTS else f"{MANY_ATTEMPTS}+"
        )

    def lines(self) -> Iterator[Lines]:
        attempts, labels = self.attempted.counts(), self.attempted.labels
        yield family("counter", "scheduler_schedule_attempts_total", "Attempts to schedule pods", attempts, labels)
        for name, about, found in (
            ("scheduling_attempt", "Scheduling attempt latency, with binding, in seconds", self.attempted),
            ("scheduling_algorithm", "Scheduling algorithm latency in seconds", self.decided),
            ("pod_scheduling_sli", "Seconds from first queueing a pod to binding it", self._scheduled),
        ):
            yield histogram(f"scheduler_{name}_duration_seconds", about, found)
        waiting = {(place,): count for place, count in self._queue.waiting.items()}
        yield family(
            "gauge", "scheduler_pending_pods", "Number of pending pods, by the queue type", waiting, ("queue",)
        )
        about = "Number of unschedulable pods, by the plugin that rejected them"
        yield family("gauge", "scheduler_unschedulable_pods", about, self._queue.held_back(), ("plugin", "profile"))
