"""Starts the fault injector process when the first fault needs it, and stops it after the last."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import socket
import sys
from dataclasses import dataclass
from typing import Final

import msgspec

import argosy
from argosy.node_agent.faults.injection import JOURNAL, Injection

TIMEOUT_S: Final = 60.0
MAX_RESPONSE_BYTES: Final = 4 << 20


@dataclass
class _Connection:
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    pid: int = 0


class InjectorClient:
    """The kubelet's client for the fault injector process, which it starts for the first PodFault and stops after the
    last.
    """

    def __init__(self, directory: str) -> None:
        """Create the client. The injector keeps its journal in `directory`."""
        self._directory = directory
        self._connection: _Connection | None = None

    async def apply(self, injections: list[Injection]) -> dict[str, str]:
        """Have the fault injector process make exactly these injections active, and return an error message for each
        that failed, by ID. Raises OSError if the process exits, does not respond or cannot undo its effects.
        """
        # A journal without a process was left by an injector that was killed. A new one undoes its effects.
        if not injections and self._connection is None and not self._has_journal():
            return {}
        if self._connection is None or self._connection.reader.at_eof():
            self._disconnect()
            self._connection = await self._start()
        connection = self._connection
        try:
            async with asyncio.timeout(TIMEOUT_S):
                connection.pid = connection.pid or int(await connection.reader.readline())
                connection.writer.write(msgspec.json.encode(injections) + b"\n")
                errors = msgspec.json.decode(await connection.reader.readline(), type=dict[str, str])
                if not injections:
                    connection.writer.write_eof()
                    await connection.reader.read()
                    self._disconnect()
        except (OSError, ValueError, msgspec.DecodeError) as error:
            if isinstance(error, TimeoutError) and connection.pid:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(connection.pid, signal.SIGKILL)
            self._disconnect()
            raise OSError("the fault injector exited or did not respond; see the kubelet's log") from None
        if not injections and self._has_journal():
            raise OSError("the fault injector could not undo its effects; see the kubelet's log")
        return errors

    def _has_journal(self) -> bool:
        return os.path.exists(f"{self._directory}/{JOURNAL}")

    def _disconnect(self) -> None:
        if self._connection is not None:
            self._connection.writer.close()
            self._connection = None

    async def _start(self) -> _Connection:
        # Nodes run Python without its site directories, so this package may be found only through PYTHONPATH.
        path = os.pathsep.join((os.path.dirname(argosy.__path__[0]), *filter(None, sys.path)))
        ours, theirs = socket.socketpair()
        with ours, theirs:
            starter = await asyncio.create_subprocess_exec(
                *(sys.executable, "-P", "-m", "argosy.node_agent.faults.injector", self._directory),
                stdin=theirs.fileno(),
                stdout=theirs.fileno(),
                env={**os.environ, "PYTHONPATH": path},
            )
            await starter.wait()
            return _Connection(*await asyncio.open_unix_connection(sock=ours.dup(), limit=MAX_RESPONSE_BYTES))
