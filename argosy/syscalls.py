"""Linux's calls that Pythons built for old systems lack, such as conda's and some of uv's: asked of the C library."""

from __future__ import annotations

import ctypes
import os
from typing import Final

TCP_NOTSENT_LOWAT: Final = 25
_MFD_CLOEXEC: Final = 1
# The same on every architecture.
_PIDFD_SEND_SIGNAL, _PIDFD_OPEN, _PIDFD_GETFD = 424, 434, 438

_libc: Final = ctypes.CDLL(None, use_errno=True)


def memfd_create(name: str) -> int:
    """A file in memory, closed on exec. Raises OSError."""
    return _checked(_libc.memfd_create(name.encode(), _MFD_CLOEXEC))


def pidfd_open(pid: int) -> int:
    """Raises OSError, ProcessLookupError among them."""
    return _syscall(_PIDFD_OPEN, pid, 0)


def pidfd_send_signal(pidfd: int, number: int) -> None:
    """Raises OSError, ProcessLookupError among them."""
    _syscall(_PIDFD_SEND_SIGNAL, pidfd, number, 0, 0)


def pidfd_getfd(pidfd: int, descriptor: int) -> int:
    """A copy of another process's descriptor. Raises OSError."""
    return _syscall(_PIDFD_GETFD, pidfd, descriptor, 0)


def _syscall(*words: int) -> int:
    return _checked(_libc.syscall(*map(ctypes.c_long, words)))


def _checked(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result
