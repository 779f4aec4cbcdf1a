"""One stream as its connection sees it, and its answer on the way out, as far as the client's windows allow.

`stream` makes a gRPC call of it, the API server's REST port a request. The methods that `Connection` calls are not
coroutines and never wait.
"""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections import deque
from typing import TYPE_CHECKING, Final

from argosy.wire.http2 import frames

if TYPE_CHECKING:
    from argosy.wire.http2.connection import Connection

GATHERED_BYTES: Final = 64 << 10
"""So much of answers goes to the transport at a time: its copies on the way through TLS stay in the processor's
cache."""
UNREAD_S: Final = 60.0
"""As long as upstream gives a request; there the time does not begin anew with what the client takes."""


class Exchange(ABC):
    """See the module."""

    __slots__ = (
        "_answered",
        "_connection",
        "_ended",
        "_has_moved",
        "_last",
        "_pending",
        "_room",
        "_unread_from_s",
        "id",
        "receive_window",
        "window",
    )

    def __init__(self, connection: Connection, stream_id: int) -> None:
        self.id = stream_id
        self.window = connection.initial_window
        """What the client lets us send; negative after it shrank its windows."""
        self.receive_window = frames.DEFAULT_WINDOW_BYTES
        self._connection = connection
        self._ended = False
        """The client has said all."""
        self._answered = False
        """Nothing more is sent."""
        self._pending: deque[memoryview] = deque()
        self._last: bytes | None = None
        """The frame that ends the answer, once it is known."""
        self._room: asyncio.Future[None] | None = None
        self._has_moved = False
        self._unread_from_s: float | None = None

    # What arrives

    def start(self, ended: bool) -> None:
        """The head was all there is, if `ended`."""
        if ended:
            self.receive(b"", True)

    def receive(self, data: bytes, end: bool) -> None:
        """A DATA frame's content. Raises Http2Error."""
        if self._ended:
            raise frames.Http2Error(frames.STREAM_CLOSED, "DATA after END_STREAM")
        self.receive_window -= len(data)
        if self.receive_window < 0:
            raise frames.Http2Error(frames.FLOW_CONTROL_ERROR, "more than the stream's window")
        self._ended = end
        if not self._answered:
            self.take(data, end)

    @abstractmethod
    def take(self, data: bytes, end: bool) -> None:
        """What the client sent, while an answer is still due."""

    @abstractmethod
    def credit(self) -> None:
        """Let the client send on, unless there is much to take yet."""

    @abstractmethod
    def drop(self) -> None:
        """The client gave it up, or is gone."""

    @abstractmethod
    def stop(self) -> None:
        """The server stops: end the handler, and the stream with it."""

    def check_late(self, now_s: float) -> None:  # noqa: B027  # not every kind can be late
        """Called every few seconds: what does not come must not be waited for without end."""

    def is_unread(self, now_s: float) -> bool:
        """Whether the client has taken nothing for a minute of what waits for it; asked by `check_late`. Where only
        the connection is full, it is enough that something of that is taken."""
        connection = self._connection
        waits = bool(self._pending) or (self._room is not None and not self._room.done())
        has_moved, self._has_moved = self._has_moved, False
        is_next = connection.is_taking and (self.window > 0 or connection.paused)
        if not waits or has_moved or is_next:
            self._unread_from_s = None
        elif self._unread_from_s is None:
            self._unread_from_s = now_s
        return self._unread_from_s is not None and now_s - self._unread_from_s >= UNREAD_S

    def cut(self) -> None:
        """End an answer that is not whole, so that the client sees it."""
        if not self._answered:
            self._answered = self._ended = True
            self._pending.clear()
            self.wake()
            self._connection.write(frames.reset(self.id, frames.INTERNAL_ERROR))
            self._connection.finished(self)

    # What goes out

    def pending_bytes(self) -> int:
        return sum(map(len, self._pending))

    def queue(self, data: bytes) -> None:
        self._pending.append(memoryview(data))
        self.pump()

    def end(self, last: bytes) -> None:
        """After what is queued; `last` is a whole frame."""
        if not self._answered and self._last is None:
            self._last = last
            self.pump()

    @property
    def room_bytes(self) -> int:
        """So much would leave at once."""
        connection = self._connection
        if self._pending or connection.paused:
            return 0
        return max(min(self.window, connection.window), 0)

    async def room(self) -> None:
        """Wait until there is some, or the end of the stream."""
        while not self._answered and not self.room_bytes:
            if self._connection.paused:
                self._connection.wait_for_room(self)
            else:
                self._connection.blocked(self)
            self._room = self._connection.loop.create_future()
            await self._room

    async def sent(self) -> None:
        """Wait until all that was queued has left, so that a slow client slows the handler."""
        while (self._pending or self._connection.paused) and not self._answered:
            if self._connection.paused:
                self._connection.wait_for_room(self)
            self._room = self._connection.loop.create_future()
            await self._room

    def pump(self) -> None:
        """Send what is pending as far as the windows allow; the connection calls it when they open."""
        connection = self._connection
        pending = self._pending
        while pending:
            first = pending[0]
            size = min(len(first), GATHERED_BYTES, connection.window, self.window)
            if size <= 0:
                connection.blocked(self)
                return
            connection.window -= size
            self.window -= size
            connection.write(frames.data(self.id, first[:size], connection.max_frame_bytes))
            connection.moves(size)
            self._has_moved = True
            if size == len(first):
                pending.popleft()
            else:
                pending[0] = first[size:]
        self.wake()
        if self._last is not None and not self._answered:
            connection.write(self._last)
            self.finish()

    def wake(self) -> None:
        """A handler that waits to send may look again."""
        if self._room is not None and not self._room.done():
            self._room.set_result(None)

    def finish(self) -> None:
        """All is written: a client that still sends is told to stop."""
        self._answered = True
        if not self._ended:
            self.refuse_more()
        self._connection.finished(self)

    def refuse_more(self) -> None:
        self._connection.write(frames.reset(self.id, frames.NO_ERROR))
