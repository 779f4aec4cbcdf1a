"""A container's rotated logs: N.log.1, N.log.2, … beside N.log, the newest with the highest number, others packed.

`LogRotator` rotates and packs, who follows a log passes through them all. Upstream: pkg/kubelet/logs.
"""

from __future__ import annotations

import gzip
import os
import shutil
import tempfile
from typing import Final

from argosy.files import atomic_file

PACKED: Final = ".gz"
_GONE: Final = " (deleted)"
"""What the kernel adds to the name of an open file that has none any more."""


def old_logs(log_path: str) -> dict[int, str]:
    """The files by their numbers, the oldest first. Raises OSError."""
    folder, base = os.path.split(log_path)
    found: dict[int, str] = {}
    # Where packing was cut short there are both, and the one that is not packed comes last.
    for name in sorted(os.listdir(folder), reverse=True):
        number = _number(name, base)
        if number:
            found[number] = os.path.join(folder, name)
    return dict(sorted(found.items()))


def _number(name: str, base: str) -> int:
    """0 for a file that is no rotated log."""
    text = name.removeprefix(base + ".").removesuffix(PACKED)
    return int(text) if name.startswith(base + ".") and text.isdecimal() else 0


def pack(log_path: str) -> None:
    """All but the newest, which is still read most. Raises OSError."""
    for path in list(old_logs(log_path).values())[:-1]:
        if path.endswith(PACKED):
            continue
        with (
            open(path, "rb") as source,
            atomic_file.replacing(path + PACKED, os.fstat(source.fileno()).st_mode & 0o777, suffix=".tmp") as packed,
            gzip.open(packed, "wb") as target,
        ):
            shutil.copyfileobj(source, target)
        os.unlink(path)


def number_of(fd: int, log_path: str) -> int:
    """The number that an open log has by now, also when it was packed or dropped since; 0: it was not rotated."""
    name = os.readlink(f"/proc/self/fd/{fd}").removesuffix(_GONE)
    return _number(os.path.basename(name), os.path.basename(log_path))


def successor(fd: int, log_path: str, number: int) -> tuple[int, str]:
    """(number, path) of the log after the open one, which has this number; no path while there is none."""
    if number:
        for other, path in old_logs(log_path).items():
            if other > number:
                return other, path
    try:
        is_same = os.path.samestat(os.stat(log_path), os.fstat(fd))
    except FileNotFoundError:
        return 0, ""
    return 0, "" if is_same else log_path


def open_log(path: str) -> int:
    """A file descriptor of its text. Raises OSError, EOFError."""
    if not path.endswith(PACKED):
        return os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    with gzip.open(path, "rb") as source, tempfile.TemporaryFile(dir=os.path.dirname(path)) as plain:
        shutil.copyfileobj(source, plain)
        plain.flush()
        return os.dup(plain.fileno())
