"""The base of errors whose message is for whoever typed a command: it says what is wrong and what they can do.

The command line prints it in one line (`argosy.cli.app`). Any other error is a bug, and is shown with its traceback.
The functions here apply to exceptions of any kind.
"""

from __future__ import annotations

import errno


class UserError(Exception):
    """The message names what was asked for: a flag, a file, a cluster."""


def message_of(error: BaseException) -> str:
    """Return an exception's message, or what kind it is if it has none, as `asyncio.timeout`'s TimeoutError."""
    text = str(error)
    if text.strip():
        return text
    return "timed out" if isinstance(error, TimeoutError) else type(error).__name__


def is_disk_full(error: BaseException) -> bool:
    """Return whether an operation failed for lack of disk space, inodes or quota."""
    return isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT)
