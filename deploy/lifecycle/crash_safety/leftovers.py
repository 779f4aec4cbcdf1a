"""Removes the temporary clusters of pytest and `argosy check -f` whose owners were killed, and their old logs.

The owner keeps a file in the cluster's log directory locked. The lock ends if that process dies, and whoever gets it
next removes the cluster: the next run, or a watcher, which is this module run with the name of the cluster.

pytest also imports this module on Windows, so what needs Linux is imported where it is used.
"""

import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from argosy._base import well_known
from argosy._base.host import RealClock, RealRng
from argosy._base.well_known import OWNER_LOCK_FILE

LOG_RETENTION_S: Final = 24 * 3600.0
"""How long logs are kept after their cluster is removed."""
REMOVAL_TIMEOUT_S: Final = 600.0
_NAME: Final = re.compile(r"(test|check)-[0-9a-f]{6}")
_MODULE: Final = "argosy.deploy.lifecycle.crash_safety.leftovers"


def generate_cluster_name(prefix: str = "test") -> str:
    """Return a random name for a temporary cluster, such as `test-3fa9c1`."""
    return f"{prefix}-{RealRng().token(3).hex()}"


def is_temporary(name: str) -> bool:
    """Return whether a cluster has an owner that removes it when it has ended."""
    return Path(well_known.LOGS_ROOT, name, OWNER_LOCK_FILE).exists()


@contextlib.contextmanager
def hold_owner_lock(name: str, directory: str = "") -> Iterator[None]:
    """Mark a temporary cluster as in use during the block.

    If this process is killed, the lock file stays behind unlocked. That tells the next run to remove the abandoned
    cluster, and the temporary `directory` with it.
    """
    from argosy.deploy.linux import locks

    file = Path(well_known.LOGS_ROOT, name, OWNER_LOCK_FILE)
    draft = file.with_suffix(".new")
    with draft.open("wb", buffering=0) as held:
        locks.lock(held)
        held.write(os.fsencode(directory))
        draft.rename(file)  # Other runs never see the file unlocked.
        try:
            yield
        finally:
            file.unlink(missing_ok=True)


@contextlib.contextmanager
def reserve_cluster(prefix: str, kept: str = "") -> Iterator[tuple[str, Path]]:
    """Yield an unused cluster name, or that of the caller's `kept` one, and a temporary directory. Raises OSError.

    The block creates and removes the cluster. If this process is killed, a watcher removes both at once.
    """
    from argosy.deploy.spec.cluster import list_clusters
    from argosy.deploy.spec.layout import Layout
    from argosy.deploy.spec.log_directory import create_log_dir

    layout = Layout(kept or generate_cluster_name(prefix))
    while not kept and (layout.name in list_clusters() or os.path.exists(layout.log_dir)):
        layout = Layout(generate_cluster_name(prefix))
    create_log_dir(layout)
    with contextlib.ExitStack() as stack:
        stack.callback(_remove_if_empty, layout.log_dir)
        directory = tempfile.mkdtemp(prefix=f"argosy-{layout.name}-")
        stack.enter_context(hold_owner_lock(layout.name, directory))
        stack.callback(shutil.rmtree, directory, ignore_errors=True)
        # Its own session keeps it from the signals that a terminal or a CI job sends to this process's group.
        watcher = subprocess.Popen(
            [sys.executable, "-m", _MODULE, layout.name],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env={**os.environ, **well_known.SAFE_PATH_ENV},
            start_new_session=True,
        )
        stack.callback(watcher.wait)
        stack.callback(watcher.kill)
        yield layout.name, Path(directory)


def remove_leftovers() -> list[str]:
    """Remove abandoned clusters and old logs, and return the clusters' names. Failures are left for the next run."""
    from argosy.deploy.spec.layout import Layout
    from argosy.deploy.spec.log_directory import REMOVED_MARKER_FILE, delete_stale_logs

    now_s, removed = RealClock().now(), []
    for logs in Path(well_known.LOGS_ROOT).glob("*-*"):
        if not _NAME.fullmatch(logs.name):
            continue
        if _remove_if_abandoned(logs.name, wait=False):
            removed.append(logs.name)
        with contextlib.suppress(OSError):
            if now_s - (logs / REMOVED_MARKER_FILE).stat().st_mtime > LOG_RETENTION_S:
                delete_stale_logs(Layout(logs.name))
    return removed


def _remove_if_abandoned(name: str, *, wait: bool) -> bool:
    """Remove a cluster if its owner has died, or with `wait` once it dies. Return whether that was done."""
    from argosy.deploy.linux import locks

    file = Path(well_known.LOGS_ROOT, name, OWNER_LOCK_FILE)
    with contextlib.suppress(OSError, subprocess.SubprocessError), file.open("rb") as owner:
        locks.lock(owner, wait=wait)
        if not os.fstat(owner.fileno()).st_nlink:
            return False  # The owner has just finished normally, or somebody else has removed the cluster.
        subprocess.run(
            [sys.executable, "-m", "argosy.cli", "down", "--force", "--name", name],
            env={**os.environ, **well_known.SAFE_PATH_ENV},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=REMOVAL_TIMEOUT_S,
            check=True,
        )
        directory = os.fsdecode(owner.read())
        if os.path.basename(directory).startswith(f"argosy-{name}-"):
            shutil.rmtree(directory, ignore_errors=True)
        file.unlink()
        _remove_if_empty(str(file.parent))
        return True
    return False


def _remove_if_empty(directory: str) -> None:
    with contextlib.suppress(OSError):
        os.rmdir(directory)


if __name__ == "__main__":
    _remove_if_abandoned(sys.argv[1], wait=True)
