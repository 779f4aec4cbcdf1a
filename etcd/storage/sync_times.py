"""How long the log takes to reach the disk: the figures that tell of a disk too slow for a store."""

from __future__ import annotations

from typing import Final

from argosy.etcd.storage.writers import Done, Submit, Work
from argosy.host import Clock
from argosy.wire.histogram import Histogram

BOUNDS_S: Final = tuple(0.001 * 2**power for power in range(14))
"""etcd's."""


class SyncTimes:
    """See the module."""

    def __init__(self, clock: Clock) -> None:
        self.syncs = Histogram(BOUNDS_S)
        """Of the disk's work alone."""
        self.commits = Histogram(BOUNDS_S)
        """From when writes are ready to be written until they are on disk."""
        self._clock = clock

    def timed(self, submit: Submit) -> Submit:
        """The same, for the log's writer, with its work measured."""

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
