"""The client's side of gRPC: a call's messages and its end, and the connection that calls share.

`caller` is who makes them.
"""

from __future__ import annotations

import asyncio
from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from argosy.wire.http2 import frames
from argosy.wire.http2.connection import Connection
from argosy.wire.http2.exchange import Exchange
from argosy.wire.http2.frames import Http2Error
from argosy.wire.http2.headers import AnswerPart, HeadTooLong
from argosy.wire.rpc import MAX_MESSAGE_BYTES, Code, RpcError

if TYPE_CHECKING:
    from argosy.wire.http2.connection_owner import ConnectionOwner

WINDOW_BYTES: Final = 4 << 20
"""What a server may send of an answer before somebody takes it."""
CALLS_AT_ONCE: Final = 16
"""So many leave together at most. With fewer, the system calls cost more than the server's head start brings."""
MAX_STREAM_ID: Final = (1 << 31) - 1
DOUBT_S: Final = 1.0
"""A server that let a call's time pass in silence has so long for a sign of life."""
RARE_PINGS_S: Final = 305.0
_PREFIX_BYTES: Final = 5
_RESETS: Final = {
    frames.REFUSED_STREAM: Code.UNAVAILABLE,
    frames.CANCEL: Code.CANCELLED,
    frames.ENHANCE_YOUR_CALM: Code.RESOURCE_EXHAUSTED,
}
"""As gRPC's specification reads them (`PROTOCOL-HTTP2.md`, Errors); all others are INTERNAL."""
_HTTP: Final = {
    b"400": Code.INTERNAL,
    b"401": Code.UNAUTHENTICATED,
    b"403": Code.PERMISSION_DENIED,
    b"404": Code.UNIMPLEMENTED,
    b"429": Code.UNAVAILABLE,
    b"502": Code.UNAVAILABLE,
    b"503": Code.UNAVAILABLE,
    b"504": Code.UNAVAILABLE,
}


class ClientCall(Exchange):
    """One call: its messages out, its answers in, and how it ended."""

    _connection: ClientConnection

    __slots__ = ("_changed", "_error", "_held_bytes", "_is_over", "_messages", "_partial")

    def __init__(self, connection: ClientConnection, stream_id: int) -> None:
        super().__init__(connection, stream_id)
        self._messages: deque[bytes] = deque()
        self._held_bytes = 0
        """Of messages that nobody has taken yet."""
        self._partial = bytearray()
        self._is_over = False
        self._error: RpcError | None = None
        self._changed: asyncio.Future[None] | None = None

    async def next(self) -> bytes | None:
        """The next message of the answer; None after the last. Raises RpcError."""
        while not self._messages:
            if self._is_over:
                if self._error is not None:
                    raise self._error
                return None
            self._changed = self._connection.loop.create_future()
            await self._changed
        message = self._messages.popleft()
        self._held_bytes -= len(message)
        self.credit()
        return message

    # What goes out

    def ask(self, head: bytes, message: bytes) -> None:
        """The head and the only message, in one write where the windows allow."""
        connection, size = self._connection, len(message) + _PREFIX_BYTES
        if size > connection.max_frame_bytes or size > connection.window or size > self.window:
            self.open(head)
            self.say(message)
            self.hush()
            return
        connection.window -= size
        self._answered = True
        number = self.id.to_bytes(4, "big")
        connection.write(
            b"".join(
                (
                    *(len(head).to_bytes(3, "big"), b"\1\4", number, head),
                    *(size.to_bytes(3, "big"), b"\0\1", number, b"\0", len(message).to_bytes(4, "big"), message),
                )
            )
        )
        connection.asked()

    def open(self, head: bytes) -> None:
        connection = self._connection
        connection.write(frames.header_block(self.id, 0, head, connection.max_frame_bytes))

    def say(self, message: bytes) -> None:
        if not self._answered:
            self.queue(b"\0" + len(message).to_bytes(4, "big") + message)

    def hush(self) -> None:
        """No more messages follow."""
        self.end(frames.frame(frames.DATA, frames.END_STREAM, self.id))

    def finish(self) -> None:
        """The last message has left."""
        self._answered = True

    # What arrives

    def receive(self, data: bytes, end: bool) -> None:
        self.receive_window -= len(data)
        if self.receive_window < 0:
            raise Http2Error(frames.FLOW_CONTROL_ERROR, "more than the stream's window")
        self.take(data, end)

    def take(self, data: bytes, end: bool) -> None:
        self._ended = end
        content: bytes | bytearray = data
        if self._partial:
            self._partial += data
            content = self._partial
        at, total = 0, len(content)
        while total - at >= _PREFIX_BYTES:
            size = int.from_bytes(content[at + 1 : at + _PREFIX_BYTES], "big")
            if content[at] or size > MAX_MESSAGE_BYTES:
                text = f"Received message larger than max ({size} vs. {MAX_MESSAGE_BYTES})"
                self.fail(Code.RESOURCE_EXHAUSTED, text if not content[at] else "a packed message was not asked for")
                return
            start, stop = at + _PREFIX_BYTES, at + _PREFIX_BYTES + size
            if stop > total:
                break
            self._messages.append(bytes(content[start:stop]))
            self._held_bytes += size
            at = stop
        if self._partial:
            del self._partial[:at]
        elif at < total:
            self._partial += data[at:]
        if end:
            self.fail(Code.INTERNAL, "the answer ended without a status")
            return
        self.credit()
        if self._messages:
            self._notify()

    def credit(self) -> None:
        """Of a message that is on its way all is taken, of whole ones as many as fit until somebody wants them."""
        size = WINDOW_BYTES - self._held_bytes - self.receive_window
        if self.receive_window < frames.DEFAULT_WINDOW_BYTES // 2 and size > 0 and not self._ended:
            self.receive_window += size
            self._connection.write(frames.window_update(self.id, size))

    def hear(self, part: AnswerPart, end: bool) -> None:
        """A header block: the answer's head, or its trailers, which may be all there is."""
        self._ended = end
        if not end and part.status in (b"200", b""):
            return
        if part.code is None:  # a proxy's page may follow, which is no message
            self.fail(_HTTP.get(part.status, Code.UNKNOWN), f"no gRPC answer, but HTTP {part.status.decode()}")
        elif part.code:
            self.conclude(RpcError(Code(part.code), part.message, part.metadata))
        elif self._partial:
            self.fail(Code.INTERNAL, "the answer ended within a message")
        else:
            self.conclude(None)

    def reset(self, code: int) -> None:
        """The server ended it."""
        self._answered = self._ended = True
        self.fail(_RESETS.get(code, Code.INTERNAL), f"the server reset the call with code {code}")

    def drop(self) -> None:
        self._answered = self._ended = True
        self.fail(Code.UNAVAILABLE, "the connection was lost")

    def stop(self) -> None:
        if not self._is_over:
            self.fail(Code.CANCELLED, "the channel is closed")

    def fail(self, code: Code, text: str) -> None:
        self.conclude(RpcError(code, text))

    def conclude(self, error: RpcError | None) -> None:
        """The call is over, for the server too."""
        if self._is_over:
            return
        self._is_over = True
        self._error = error
        if not (self._answered and self._ended):
            self._answered = self._ended = True
            self._pending.clear()
            self._connection.write(frames.reset(self.id, frames.CANCEL))
            self.wake()
        self._connection.finished(self)
        self._notify()

    def _notify(self) -> None:
        if self._changed is not None and not self._changed.done():
            self._changed.set_result(None)


@dataclass
class Pings:
    """What the connections to one server know of it."""

    are_rare: bool
    """It takes one every `RARE_PINGS_S`, as gRPC's servers by default; the fourth in a silence ends all calls."""


class ClientConnection(Connection):
    """The same frames and windows as a server's connection, from the other end."""

    def __init__(self, service: ConnectionOwner, pings: Pings) -> None:
        super().__init__(service)
        self._pings = pings
        self._greeted = True
        self._most_streams = MAX_STREAM_ID
        self._waiting_calls: deque[asyncio.Future[None]] = deque()
        self._doubted = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.write(frames.PREFACE)
        super().connection_made(transport)

    def connection_lost(self, error: Exception | None) -> None:
        super().connection_lost(error)
        self._let_in(len(self._waiting_calls))

    @property
    def takes_calls(self) -> bool:
        return not self._closing and self._last_stream_id < MAX_STREAM_ID - 2

    @property
    def is_full(self) -> bool:
        """The server has as many calls of ours under way as it wants."""
        return len(self._streams) >= self._most_streams

    async def room(self) -> None:
        """Until a call has ended, or the connection."""
        place: asyncio.Future[None] = self.loop.create_future()
        self._waiting_calls.append(place)
        await place

    def begin(self) -> ClientCall:
        """A new call, of which nothing is said yet."""
        self._last_stream_id += 2 if self._last_stream_id else 1
        call = ClientCall(self, self._last_stream_id)
        self._streams[call.id] = call
        return call

    def asked(self) -> None:
        """A call was written. Were all of a long round sent at its end, the server would rest while we work, and we
        while it does."""
        if len(self._out) >= CALLS_AT_ONCE:
            self._flush()

    def finished(self, stream: Exchange) -> None:
        super().finished(stream)
        if self._waiting_calls:
            self._let_in(1)
        if self._closing and not self._streams:
            self.close()

    def _let_in(self, count: int) -> None:
        while count and self._waiting_calls:
            place = self._waiting_calls.popleft()
            if not place.done():
                place.set_result(None)
                count -= 1

    def check_alive(self) -> None:
        """Servers in Go end the connection of a client that asks for signs of life while it has no call."""
        if self._streams:
            super().check_alive()

    @property
    def silent_s(self) -> float:
        return RARE_PINGS_S if self._pings.are_rare else super().silent_s

    def doubt(self, since_s: float) -> None:
        """A call got no answer in its time. Where nothing at all came since it began, the server may be cut off."""
        if self._heard_s > since_s or self._doubted or self._closing:
            return
        self._doubted = True
        self.write(frames.frame(frames.PING, 0, 0, b"argosy-2"))
        self.loop.call_later(DOUBT_S, self._decide, self.loop.time())

    def _decide(self, since_s: float) -> None:
        self._doubted = False
        if self._heard_s < since_s:
            self.abort()

    # Frames in

    def _head(self, stream_id: int, flags: int, block: bytes) -> None:
        try:
            part = self._heads.decode(block)
        except HeadTooLong:
            raise Http2Error(frames.ENHANCE_YOUR_CALM, "a head that is too long") from None
        call = self._streams.get(stream_id)
        if isinstance(call, ClientCall):
            call.hear(part, bool(flags & frames.END_STREAM))

    def _other(self, kind: int, flags: int, stream_id: int, payload: bytes) -> None:
        if kind == frames.RST_STREAM:
            call = self._streams.get(stream_id)
            if isinstance(call, ClientCall):
                call.reset(int.from_bytes(payload, "big"))
        elif kind == frames.GOAWAY:
            self._closing = True
            self._pings.are_rare |= payload[8:] == b"too_many_pings"
            last = int.from_bytes(payload[:4], "big") & MAX_STREAM_ID
            for number, stream in list(self._streams.items()):
                if number > last:
                    stream.drop()
            if not self._streams:
                self.close()
        else:
            super()._other(kind, flags, stream_id, payload)

    def _settings(self, flags: int, payload: bytes) -> None:
        super()._settings(flags, payload)
        if not flags & frames.ACK:
            self._most_streams = dict(frames.parse_settings(payload)).get(
                frames.MAX_CONCURRENT_STREAMS, self._most_streams
            )
