"""Finds and compresses a container's rotated logs: N.log.1, N.log.2, … beside N.log.

The newest has the highest number and stays uncompressed. `LogRotator` rotates and compresses, and a log follower
reads through them all. Upstream: pkg/kubelet/logs.
"""

import gzip
import os
import shutil
import tempfile
from typing import Final

from argosy._base.files import atomic_file

COMPRESSED_SUFFIX: Final = ".gz"
_GONE: Final = " (deleted)"
"""The suffix that the kernel adds to the name of an open file that was deleted."""


def list_rotated_logs(log_path: str) -> dict[int, str]:
    """Return the rotated logs by number, oldest first. Raises OSError if the directory cannot be listed."""
    folder, base = os.path.split(log_path)
    found: dict[int, str] = {}
    # Interrupted compression leaves both files. In this order the uncompressed one wins.
    for name in sorted(os.listdir(folder), reverse=True):
        number = _number(name, base)
        if number:
            found[number] = os.path.join(folder, name)
    return dict(sorted(found.items()))


def _number(name: str, base: str) -> int:
    """Return a file's rotation number, or 0 if it is not a rotated log."""
    text = name.removeprefix(base + ".").removesuffix(COMPRESSED_SUFFIX)
    return int(text) if name.startswith(base + ".") and text.isdecimal() else 0


def compress_rotated_logs(log_path: str) -> None:
    """Compress all rotated logs but the newest, which is read most. Raises OSError on failure."""
    for path in list(list_rotated_logs(log_path).values())[:-1]:
        if path.endswith(COMPRESSED_SUFFIX):
            continue
        with (
            open(path, "rb") as source,
            atomic_file.open_for_replace(
                path + COMPRESSED_SUFFIX, os.fstat(source.fileno()).st_mode & 0o777, suffix=".tmp"
            ) as packed,
            gzip.open(packed, "wb") as target,
        ):
            shutil.copyfileobj(source, target)
        written = os.stat(path)  # A reader that resumes chooses its first file by this time.
        os.utime(path + COMPRESSED_SUFFIX, ns=(written.st_atime_ns, written.st_mtime_ns))
        os.unlink(path)


def rotation_number(fd: int, log_path: str) -> int:
    """Return the rotation number of the open container log `fd`, such as 2 for `0.log.2`, or 0 if it has not been
    rotated.

    `log_path` is the path of the current log. This works even if the file has since been compressed or deleted.
    """
    name = os.readlink(f"/proc/self/fd/{fd}").removesuffix(_GONE)
    return _number(os.path.basename(name), os.path.basename(log_path))


def find_next_log(fd: int, log_path: str, number: int) -> tuple[int, str]:
    """Return (rotation number, path) of the log file that follows the open file `fd`, whose rotation number is
    `number`.

    The number 0 stands for the current file, `log_path`. The path is empty if there is no later file yet.
    """
    if number:
        for other, path in list_rotated_logs(log_path).items():
            if other > number:
                return other, path
    try:
        is_same = os.path.samestat(os.stat(log_path), os.fstat(fd))
    except FileNotFoundError:
        return 0, ""
    return 0, "" if is_same else log_path


def open_log(path: str) -> int:
    """Return a file descriptor for the log's uncompressed text. Raises OSError or EOFError on failure."""
    if not path.endswith(COMPRESSED_SUFFIX):
        return os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    with gzip.open(path, "rb") as source, tempfile.TemporaryFile(dir=os.path.dirname(path)) as plain:
        shutil.copyfileobj(source, plain)
        plain.flush()
        return os.dup(plain.fileno())
