"""Manages the results directory, which has a subdirectory per test with the logs of its last run.

Users may keep their own files there, so only directories that contain the marker file are ever removed.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from argosy.testing.clusters import Cluster

MARK: Final = ".argosy"
KEPT_S: Final = 7 * 24 * 3600.0
"""How long a test's directory is kept if the test does not run again."""
MOST_CHARS: Final = 100
EXPORT_S: Final = 60.0


def folder_of(results: Path, test: str) -> Path:
    """Return the directory for a pytest node ID. A digest distinguishes tests whose readable names are equal."""
    readable = re.sub(r"[^A-Za-z0-9_]+", "-", test.partition("[")[0].rpartition("/")[2].replace(".py::", "-"))
    digest = hashlib.sha256(test.encode(errors="backslashreplace")).hexdigest()[:6]
    return results / f"{readable[:MOST_CHARS].strip('-')}-{digest}"


def remove(folder: Path) -> None:
    """Remove a test's directory if it contains the marker file."""
    with contextlib.suppress(OSError):
        if (folder / MARK).exists():
            shutil.rmtree(folder)


def remove_old(results: Path, now_s: float) -> None:
    with contextlib.suppress(OSError):
        for mark in list(results.glob(f"*/{MARK}")):
            if now_s - mark.stat().st_mtime > KEPT_S:
                remove(mark.parent)


@contextlib.contextmanager
def writing(folder: Path) -> Iterator[None]:
    """Create and mark a test's directory, and on exit give it to the user who ran sudo. Raises OSError on failure."""
    from argosy.deploy.lifecycle import export
    from argosy.recording import private_files

    is_first = not folder.parent.exists()
    private_files.make_directory(folder)
    try:
        (folder / MARK).touch(mode=0o600)
        export.write_file(f"{folder}/.gitignore", "*\n")
        yield
    finally:
        export.give(str(folder.parent if is_first else folder), os.environ)


def keep(folder: Path, report: str, clusters: Sequence[Cluster]) -> None:
    """Save a report and logs, adding to those of earlier test phases. Raises OSError or CommandFailed on failure."""
    from argosy.recording import private_files
    from argosy.recording.text_redaction import redact_text

    with writing(folder):
        with open(folder / "report.txt", "ab", opener=private_files.opener) as file:
            file.write(redact_text(report).encode(errors="backslashreplace"))
        for cluster in clusters:
            logs = folder / ("cluster" if len(clusters) == 1 else f"cluster-{cluster.name}")
            for number, spawned in enumerate(cluster.spawned, start=1):
                spawned.save_output(folder / f"{logs.name.replace('cluster', 'spawned', 1)}-{number}.log")
            if not logs.exists():
                cluster.argosy("export logs", str(logs), timeout_s=EXPORT_S)
