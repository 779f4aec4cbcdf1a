"""Ways to lose data or stop a healthy cluster during administration. The simulation must detect each."""

from __future__ import annotations

import pytest

from argosy.etcd.consensus import raft_guard
from argosy.etcd.snapshot_file.contents import SnapshotFileContents
from tests.sim.alarms import raise_brief_alarms


def join_without_restored_data(patch: pytest.MonkeyPatch) -> None:
    """Let a member that joins a restored cluster catch up from the log, which lacks the restored data."""
    patch.setattr(raft_guard, "skips_restored_data", lambda entries: False)


def restore_without_leases(patch: pytest.MonkeyPatch) -> None:
    """Restore only the leases with an even ID, so that all members agree on the wrong data."""
    find = SnapshotFileContents._find_leases
    patch.setattr(
        SnapshotFileContents, "_find_leases", lambda self: [item for item in find(self) if item[0] % 2 == 0]
    )


def restore_without_history(patch: pytest.MonkeyPatch) -> None:
    """Compact everything that a snapshot holds."""
    initialize = SnapshotFileContents.__init__

    def initialize_and_compact(self: SnapshotFileContents, *arguments: object, **options: object) -> None:
        initialize(self, *arguments, **options)
        self.compacted_revision = self.revision

    patch.setattr(SnapshotFileContents, "__init__", initialize_and_compact)


ALL = {
    "join-without-restored-data": join_without_restored_data,
    "restore-without-leases": restore_without_leases,
    "restore-without-history": restore_without_history,
    "brief-alarm": raise_brief_alarms,
}
