"""Starts a supervisor's process before its cluster is written down (`argosy.deploy.supervisor.head_start`).

Loading modules is the longest step of a start, and needs no configuration. So a command begins with this, and checks
flags and makes certificates on the other processor meanwhile.
"""

from __future__ import annotations

import contextlib
import json
import os
import socket
import subprocess
import sys
from collections.abc import Sequence
from typing import Final

from argosy.base import syscalls
from argosy.deploy.linux import children

MODULE: Final = "argosy.deploy.supervisor.head_start"
ROOM: Final = 8192
"""Bytes for the command lines that it and its forks will have: they stand where its own does."""
MOST_ERROR_BYTES: Final = 1 << 16
OF_CONTROL_PLANES: Final = ("argosy.etcd", "argosy.kinds", "aiohttp.web", "cryptography.x509")
"""What is needed first where one starts. The API server comes in parts, between which the store can be forked."""


class HeadStart:
    """The command's end. As a context, it ends a process that was not told to go on."""

    def __init__(self, modules: Sequence[str] = ()) -> None:
        """The zygote begins with `modules`. Raises OSError."""
        self._is_told = False
        self._errors = open(syscalls.memfd_create("errors"), "rb", buffering=0)  # noqa: SIM115  # closed with the context
        self._link, theirs = socket.socketpair()
        with theirs:
            self.process = subprocess.Popen(
                [sys.executable, "-m", MODULE, *modules, " " * ROOM],
                stdin=theirs.fileno(),
                stdout=subprocess.DEVNULL,
                stderr=self._errors,
                start_new_session=True,
                env=children.environment(),
                cwd="/",
            )

    def __enter__(self) -> HeadStart:
        return self

    def __exit__(self, *_: object) -> None:
        self._link.close()
        if not self._is_told and self.process.returncode is None:
            children.kill_session(self.process)
        self._errors.close()

    def errors(self) -> str:
        """What it printed before it had a log, such as that a module cannot be loaded."""
        return os.pread(self._errors.fileno(), MOST_ERROR_BYTES, 0).decode(errors="replace")

    def go_on(self, arguments: Sequence[str], output: int) -> None:
        """Be the supervisor with this command line, this process's environment, and `output` for what it prints.

        One that has ended is told nothing."""
        self._is_told = True
        with self._link, contextlib.suppress(BrokenPipeError):
            socket.send_fds(self._link, [b"\n"], [output])
            self._link.sendall(json.dumps({"arguments": arguments, "environment": dict(os.environ)}).encode())
