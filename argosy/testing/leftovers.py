"""What earlier runs of tests left on this machine: logs of their clusters, and clusters of runs that were killed."""

from __future__ import annotations

import contextlib
import fcntl
import os
import re
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from argosy.base import places
from argosy.host import RealClock, RealRng
from argosy.testing.commands import run

KEPT_S: Final = 24 * 3600.0
"""So long logs stay after their cluster was removed."""
OWNER: Final = "pytest.lock"
"""Beside a cluster's logs, locked by the run that is to remove the cluster: a lock ends with its process."""
_NAME: Final = re.compile(r"test-[0-9a-f]{6}")


def new_name() -> str:
    return f"test-{RealRng().token(3).hex()}"


@contextlib.contextmanager
def owning(name: str) -> Iterator[None]:
    """If this process is killed meanwhile, the next run removes the cluster."""
    file = Path(places.LOGS_ROOT, name, OWNER)
    draft = file.with_suffix(".new")
    with draft.open("w") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        draft.rename(file)  # nobody sees it before it is locked
        try:
            yield
        finally:
            file.unlink(missing_ok=True)


def clear() -> None:
    """Only of names that `new_name` gives. What cannot be removed stays for the next run: tests go first."""
    from argosy.deploy.lifecycle.cleanup import REMOVED

    now_s = RealClock().now()
    for logs in Path(places.LOGS_ROOT).glob("test-*"):
        if not _NAME.fullmatch(logs.name):
            continue
        with contextlib.suppress(OSError, AssertionError), (logs / OWNER).open() as owner:
            fcntl.flock(owner, fcntl.LOCK_EX | fcntl.LOCK_NB)
            os.unlink(logs / OWNER)  # fails if its owner has ended in order meanwhile
            _remove_cluster(logs.name)
        with contextlib.suppress(OSError):
            if now_s - (logs / REMOVED).stat().st_mtime > KEPT_S:
                shutil.rmtree(logs)


def _remove_cluster(name: str) -> None:
    """Raises CommandFailed."""
    run([sys.executable, "-m", "argosy.cli", "down", "--name", name], environment=places.SAFE)
