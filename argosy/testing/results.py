"""The folder in which a test's logs are kept: one for each test, with what its last run left.

It is a user's folder, perhaps with files of theirs: only folders that have our mark are ever removed.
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
"""So long the folder of a test stays that is not run again."""
MOST_CHARS: Final = 100
EXPORT_S: Final = 60.0


def folder_of(results: Path, test: str) -> Path:
    """`test` is pytest's id of it. The digest keeps apart what reads alike: other folders, other parameters."""
    readable = re.sub(r"[^A-Za-z0-9_]+", "-", test.partition("[")[0].rpartition("/")[2].replace(".py::", "-"))
    digest = hashlib.sha256(test.encode(errors="backslashreplace")).hexdigest()[:6]
    return results / f"{readable[:MOST_CHARS].strip('-')}-{digest}"


def remove(folder: Path) -> None:
    """If it is ours."""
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
    """It is there and marked as ours; afterwards it belongs to who typed `sudo`. Raises OSError."""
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
    """Adds to what another phase of the same test has left. Raises OSError, CommandFailed."""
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
