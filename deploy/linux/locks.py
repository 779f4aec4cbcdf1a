"""Lock files that their holder deletes on release. A waiter that locks a deleted file retries.

They serialize `argosy` commands on one cluster or on the choice of a port, and with `kubectl` on a kubeconfig.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
from collections.abc import Iterator
from typing import Final

from argosy.deploy.linux.polling import wait_until

LOCK_FILE_MARKER: Final = b"argosy"


@contextlib.contextmanager
def hold_file_lock(path: str, *, wait: bool = True) -> Iterator[None]:
    """Hold the lock `path`, whose directory must exist. Without `wait`, raises BlockingIOError if it is held."""
    mode = fcntl.LOCK_EX if wait else fcntl.LOCK_EX | fcntl.LOCK_NB
    while True:
        fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(fd, mode)
            with contextlib.suppress(FileNotFoundError):
                if os.stat(path).st_ino == os.fstat(fd).st_ino:
                    break
        except BaseException:
            os.close(fd)
            raise
        os.close(fd)
    try:
        yield
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)
        os.close(fd)


@contextlib.contextmanager
def hold_kubectl_style_lock(path: str, timeout_s: float) -> Iterator[None]:
    """Hold a lock by creating the file `path`, as kubectl does. Raises TimeoutError.

    A stale lock left by Argosy is removed. Other programs' locks cannot be recognized as stale.
    """
    held = -1

    def make() -> bool:
        nonlocal held
        try:
            held = _create_marked(path)
        except FileExistsError:
            _remove_stale_lock(path)
            return False
        return True

    if not wait_until(make, timeout_s):
        raise TimeoutError
    try:
        yield
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)
        os.close(held)


def _create_marked(path: str) -> int:
    """Create a lock file, lock it, mark its content as Argosy's, and return its descriptor. Raises FileExistsError.

    The file gets its name only after it is marked. An empty file left by a killed process would look like kubectl's
    lock, and could never be removed as stale.
    """
    with contextlib.ExitStack() as opened:
        try:
            directory = os.open(os.path.dirname(path) or ".", os.O_PATH | os.O_CLOEXEC)
            opened.callback(os.close, directory)
            fd = os.open(".", os.O_RDWR | os.O_TMPFILE | os.O_CLOEXEC, 0o600, dir_fd=directory)
            opened.callback(os.close, fd)
            _mark(fd)
            os.link(f"/proc/self/fd/{fd}", os.path.basename(path), dst_dir_fd=directory)
        except FileExistsError:
            raise
        except (OSError, AttributeError):  # The file system has no unnamed files, or this is macOS.
            fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
            opened.callback(os.close, fd)
            _mark(fd)
        return os.dup(fd)


def _mark(fd: int) -> None:
    fcntl.flock(fd, fcntl.LOCK_EX)
    os.write(fd, LOCK_FILE_MARKER)


def _remove_stale_lock(path: str) -> None:
    with contextlib.suppress(OSError), open(path, "rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if file.read() == LOCK_FILE_MARKER and os.stat(path).st_ino == os.fstat(file.fileno()).st_ino:
            os.unlink(path)
