"""A file in a cluster's state directory that says that `argosy restore` has not finished.

It is written before anything else. While the files are incomplete, the cluster's configuration cannot be loaded, so
no command starts the cluster. Once they are complete, the marker only lets the same `restore` be run again to finish
the start. A running `restore` locks the state directory, which tells it apart from one that was killed.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
from collections.abc import Iterator
from dataclasses import asdict, dataclass

from argosy.deploy.spec.layout import Layout
from argosy.files import atomic_file, open_files


@dataclass(frozen=True)
class Marker:
    file: str = "FILE"
    """The backup's path, for messages."""
    digest: str = ""
    """The backup's checksum."""
    has_all_files: bool = False


def path(layout: Layout) -> str:
    """Return the marker's path."""
    return f"{layout.state}/restoring.json"


def read(layout: Layout) -> Marker | None:
    """Return the marker, if there is one. Raises OSError."""
    try:
        with open(path(layout), "rb") as file:
            return Marker(**json.load(file))
    except FileNotFoundError:
        return None
    except (ValueError, TypeError):
        return Marker()


def write(layout: Layout, marker: Marker) -> None:
    """Write the marker durably. Raises OSError."""
    atomic_file.write(path(layout), json.dumps(asdict(marker)).encode(), 0o600)


@contextlib.contextmanager
def running(layout: Layout) -> Iterator[None]:
    """Lock the state directory during the block, which shows other code, in this process too, that a restore is
    running. Raises OSError.
    """
    with open_files.opened(layout.state, os.O_RDONLY) as directory:
        fcntl.flock(directory, fcntl.LOCK_EX)
        try:
            yield
        finally:
            fcntl.flock(directory, fcntl.LOCK_UN)  # a forked process may still have the descriptor


def abandoned(layout: Layout) -> Marker | None:
    """Return the marker of a `restore` that is no longer running. Raises OSError."""
    if not os.path.exists(path(layout)):
        return None
    with contextlib.suppress(BlockingIOError), open_files.opened(layout.state, os.O_RDONLY) as directory:
        fcntl.flock(directory, fcntl.LOCK_SH | fcntl.LOCK_NB)
        return read(layout)
    return None


def dismiss(layout: Layout) -> None:
    """Remove the marker of an interrupted restore that had written all files, because another command now starts the
    cluster. Raises OSError.
    """
    marker = abandoned(layout)
    if marker is not None and marker.has_all_files:
        atomic_file.remove(path(layout))
