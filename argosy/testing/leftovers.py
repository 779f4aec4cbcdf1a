"""Cleans up after earlier test runs: old cluster logs, and clusters of runs that were killed."""

from __future__ import annotations

import contextlib
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from argosy._base import well_known
from argosy._base.host import RealClock, RealRng
from argosy.testing.commands import run

LOG_RETENTION_S: Final = 24 * 3600.0
"""How long logs are kept after their cluster is removed."""
OWNER_LOCK_FILE: Final = "pytest.lock"
"""A file in a cluster's log directory that the owning run keeps locked. The lock ends if that process dies."""
_NAME: Final = re.compile(r"test-[0-9a-f]{6}")


def generate_cluster_name() -> str:
    """Return a random name for a test cluster, such as `test-3fa9c1`."""
    return f"test-{RealRng().token(3).hex()}"


def is_temporary(name: str) -> bool:
    """Return whether a fixture has marked this cluster as one that it removes when its tests have ended."""
    return Path(well_known.LOGS_ROOT, name, OWNER_LOCK_FILE).exists()


@contextlib.contextmanager
def hold_owner_lock(name: str) -> Iterator[None]:
    """Hold a file lock that marks the test cluster `name` as in use for the duration of a `with` block.

    If this process is killed, the lock file stays behind unlocked. That tells the next pytest run to remove the
    abandoned cluster.
    """
    from argosy.deploy.linux import locks  # pytest also loads this plugin on Windows, which has no fcntl.

    file = Path(well_known.LOGS_ROOT, name, OWNER_LOCK_FILE)
    draft = file.with_suffix(".new")
    with draft.open("w") as held:
        locks.lock(held)
        draft.rename(file)  # Other runs never see the file unlocked.
        try:
            yield
        finally:
            file.unlink(missing_ok=True)


def remove_leftovers() -> None:
    """Remove abandoned clusters and old logs with names from `generate_cluster_name`. Failures are left for the next
    run.
    """
    from argosy.deploy.linux import locks
    from argosy.deploy.spec.layout import Layout
    from argosy.deploy.spec.log_directory import REMOVED_MARKER_FILE, delete_stale_logs

    now_s = RealClock().now()
    for logs in Path(well_known.LOGS_ROOT).glob("test-*"):
        if not _NAME.fullmatch(logs.name):
            continue
        with contextlib.suppress(OSError, AssertionError), (logs / OWNER_LOCK_FILE).open() as owner:
            locks.lock(owner, wait=False)
            os.unlink(logs / OWNER_LOCK_FILE)  # This fails if the owner has just finished normally.
            _remove_cluster(logs.name)
        with contextlib.suppress(OSError):
            if now_s - (logs / REMOVED_MARKER_FILE).stat().st_mtime > LOG_RETENTION_S:
                delete_stale_logs(Layout(logs.name))


def _remove_cluster(name: str) -> None:
    """Run `argosy down` for a cluster. Raises CommandFailed if it fails."""
    line = [sys.executable, "-m", "argosy.cli", "down", "--force", "--name", name]
    run(line, environment=well_known.SAFE_PATH_ENV)
