"""Tracks etcd's revision, and notices when it falls because etcd was restored from a snapshot."""

from __future__ import annotations

from collections.abc import Callable

from argosy import logs

log = logs.get("apiserver.state.storage.revisions")


class RevisionTracker:
    """What one etcd client knows about etcd's current revision."""

    def __init__(self) -> None:
        self.highest = 0
        """The highest revision reported since the last restore. A write that is sent now gets a higher one."""
        self.highest_lost = 0
        """The highest revision that was reported before a restore. Clients may still hold it."""
        self.restore_count = 0
        self.on_restore: Callable[[], None] = lambda: None

    def observe(self, revision: int, at_least: int = 0) -> None:
        """Record a response's revision. For a linearizable call, `at_least` is `highest` from before it was sent."""
        if revision > self.highest:
            self.highest = revision
        elif revision < at_least <= self.highest:  # `highest` is lower if another call has noticed this restore
            self.report_restore(revision)

    def report_restore(self, revision: int) -> None:
        """Record that etcd has lost part of its history and is now at `revision`."""
        log.warning("etcd was restored from a snapshot", revision=revision, former_revision=self.highest)
        self.highest_lost = max(self.highest_lost, self.highest)
        self.highest = revision
        self.restore_count += 1
        self.on_restore()
