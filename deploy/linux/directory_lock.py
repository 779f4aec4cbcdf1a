"""Shared and exclusive locks on a directory itself. They need no lock file and end with their process."""

from __future__ import annotations

import contextlib
import fcntl
import os
from collections.abc import Callable, Iterator
from typing import Final

from argosy.base.errors import UserError
from argosy.deploy.linux.polling import wait_until

LOCK_TIMEOUT_S: Final = 1800.0
POLL_PERIOD_S: Final = 0.02


class LockTimeout(UserError):
    """Another process still holds the lock."""


@contextlib.contextmanager
def lock_directory(path: str, *, shared: bool = False, give_up: Callable[[], bool] = lambda: False) -> Iterator[int]:
    """Lock a directory and yield the file descriptor that holds the lock. Raises LockTimeout, OSError."""
    fd = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)

    def acquire() -> bool:
        try:
            fcntl.flock(fd, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        return True

    try:
        wait_until(lambda: acquire() or give_up(), LOCK_TIMEOUT_S, POLL_PERIOD_S)
        if not acquire():
            raise LockTimeout(f"another argosy command is using {path}; try again when it has finished")
        yield fd
    finally:
        os.close(fd)
