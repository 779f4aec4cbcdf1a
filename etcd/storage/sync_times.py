"""Measures how long WAL writes take to reach the disk, which shows when a disk is too slow for etcd."""

from __future__ import annotations

from typing import Final

from argosy.etcd.storage.writers import Done, Submit, Work
from argosy.host import Clock
from argosy.wire.histogram import Histogram

BOUNDS_S: Final = tuple(0.001 * 2**power for power in range(14))
"""etcd's histogram buckets."""


class SyncTimes:
    """Histograms of the WAL's write latency."""

    def __init__(self, clock: Clock) -> None:
        self.syncs = Histogram(BOUNDS_S)
        """The time of the write and the fsync alone."""
        self.commits = Histogram(BOUNDS_S)
        """The time from submitting a write until it is on disk, including any wait for the writer."""
        self._clock = clock

    def timed(self, submit: Submit) -> Submit:
        """Wrap the WAL writer's `submit` so that its work is timed."""

        def measured(work: Work, done: Done) -> None:
            begun_s = self._clock.monotonic()

            def told(error: BaseException | None) -> None:
                self.commits.observe(self._clock.monotonic() - begun_s)
                done(error)

            submit(lambda: self._run(work), told)

        return measured

    def _run(self, work: Work) -> None:
        begun_s = self._clock.monotonic()
        try:
            work()
        finally:
            self.syncs.observe(self._clock.monotonic() - begun_s)
