"""Linux's calls that Python lacks, asked of the C library. Pythons built for old systems, as conda's, lack more."""

from __future__ import annotations

import ctypes
import os
from typing import Final

TCP_NOTSENT_LOWAT: Final = 25
_MFD_CLOEXEC: Final = 1
_CLONE_NEWNET: Final = 0x40000000
# The same on every architecture.
_PIDFD_SEND_SIGNAL, _PIDFD_OPEN, _PIDFD_GETFD = 424, 434, 438

libc: Final = ctypes.CDLL(None, use_errno=True)


def memfd_create(name: str) -> int:
    """A file in memory, closed on exec. Raises OSError."""
    return checked(libc.memfd_create(name.encode(), _MFD_CLOEXEC))


def pidfd_open(pid: int) -> int:
    """Raises OSError, ProcessLookupError among them."""
    return _syscall(_PIDFD_OPEN, pid, 0)


def pidfd_send_signal(pidfd: int, number: int) -> None:
    """Raises OSError, ProcessLookupError among them."""
    _syscall(_PIDFD_SEND_SIGNAL, pidfd, number, 0, 0)


def pidfd_getfd(pidfd: int, descriptor: int) -> int:
    """A copy of another process's descriptor. Raises OSError."""
    return _syscall(_PIDFD_GETFD, pidfd, descriptor, 0)


def enter_network(descriptor: int) -> None:
    """Move the calling thread, for good, into the network namespace that the descriptor is of. Raises OSError."""
    checked(libc.setns(descriptor, _CLONE_NEWNET), "setns")


def _syscall(*words: int) -> int:
    return checked(libc.syscall(*map(ctypes.c_long, words)))


def checked(result: int, path: str | None = None) -> int:
    """What a call of `libc` gave. Raises OSError, which names `path`."""
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number), path)
    return result
