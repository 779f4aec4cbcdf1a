"""What the connections of one port have in common: who answers them, and their end in order."""

from __future__ import annotations

import asyncio
import contextlib
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Any, Final

from argosy.wire.http2.connection import Connection
from argosy.wire.http2.exchange import Exchange
from argosy.wire.http2.headers import Fields

CHECK_S: Final = 5.0
CLOSE_S: Final = 1.0


class ConnectionOwner(ABC):
    """See the module."""

    most_streams = 1000
    """Calls that a connection may have under way."""
    slowness_s = 0.0
    """How long a client that does not answer may have to do with what its machine has taken for it."""

    def __init__(self) -> None:
        self.connections: dict[Connection, None] = {}
        self.stopping = False
        self._checking: asyncio.TimerHandle | None = None
        self._changed = asyncio.Event()

    @abstractmethod
    def read(self, fields: Fields) -> Any:
        """What `accept` wants to know of a head. It is kept and given again for the same bytes. Raises Http2Error."""

    @abstractmethod
    def accept(self, connection: Connection, stream_id: int, head: Any) -> Exchange | bytes:
        """A new stream, or the header block that is the whole answer."""

    def watch_over(self) -> None:
        """Look after clients that fell silent, from now on until `end`."""
        # The next check is set first, so that it also follows one that fails.
        self._checking = asyncio.get_running_loop().call_later(CHECK_S, self.watch_over)
        for connection in list(self.connections):
            connection.check_alive()

    async def end(self, grace_s: float) -> None:
        """Refuse new streams, let running ones end for `grace_s`, then cancel them."""
        self.stopping = True
        if self._checking is not None:
            self._checking.cancel()
        for connection in list(self.connections):
            connection.go_away()
        await self._until(lambda: all(connection.idle for connection in self.connections), grace_s)
        for connection in list(self.connections):
            connection.cancel_all()
        await self._until(lambda: all(connection.idle for connection in self.connections), CLOSE_S)
        for connection in list(self.connections):
            connection.close()
        await self._until(lambda: not self.connections, CLOSE_S)
        for connection in list(self.connections):
            connection.abort()
        await self._until(lambda: not self.connections, CLOSE_S)

    def changed(self) -> None:
        """A stream or a connection ended."""
        self._changed.set()

    async def _until(self, condition: Callable[[], bool], limit_s: float) -> None:
        loop = asyncio.get_running_loop()
        deadline = loop.time() + limit_s
        while not condition() and (left_s := deadline - loop.time()) > 0:
            self._changed.clear()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._changed.wait(), left_s)
