"""Defines `Pipe`, a bidirectional byte stream over a socket, TLS, a hijacked HTTP connection or WebSocket messages.

The SPDY session, the relay and the tunnels all use `Pipe`, so any two transports can be connected.
"""

import asyncio
import contextlib
import os
import socket
from typing import Final, Protocol

from argosy._base.tasks import background

CHUNK_BYTES: Final = 64 << 10
MAX_READ_BYTES: Final = 512 << 10
BULK_BYTES: Final = 1 << 20
"""After receiving this much without sending anything, a connection is taken to carry a bulk transfer."""
BULK_PAUSE_S: Final = 0.001
LINGER_QUIET_S: Final = 2.0
"""After a session has ended, a client that sends nothing for this long is disconnected."""
LINGER_TIMEOUT_S: Final = 30.0
"""After a session has ended, even a client that keeps sending is disconnected after this long."""


class Pipe(Protocol):
    """A bidirectional asynchronous byte stream, such as a socket or a tunnel over WebSocket messages."""

    async def read(self) -> bytes:
        """Return the next data, or empty bytes at EOF. Raises OSError if the connection fails."""

    async def write(self, data: bytes) -> None:
        """Write data and wait until there is room for more. Raises OSError if the connection fails."""

    async def close_write(self) -> None:
        """Close the write side, or the whole pipe if the transport does not support half-close."""

    def close(self) -> None:
        """Close both directions. This is idempotent."""


class _ReadPacer:
    """Lets the data of a bulk transfer collect between reads.

    Runtimes and kubectl write 32 KiB or less at a time. Relaying each write alone costs this process and every later
    hop several times the CPU time of the bytes themselves. Requests and short responses are never delayed.
    """

    def __init__(self) -> None:
        self._unanswered_bytes = 0
        self._has_caught_up = False

    @property
    def read_bytes(self) -> int:
        """How much to read from a socket. The C library maps a large buffer anew each time, even for a few bytes."""
        return MAX_READ_BYTES if self._unanswered_bytes >= CHUNK_BYTES else CHUNK_BYTES

    async def wait(self) -> None:
        """Pause before a read if the previous one found little data in a bulk transfer."""
        if self._has_caught_up and self._unanswered_bytes >= BULK_BYTES:
            await asyncio.sleep(BULK_PAUSE_S)

    def count_read(self, data: bytes) -> bytes:
        """Take note of data that was read, and return it."""
        self._unanswered_bytes += len(data)
        self._has_caught_up = len(data) < CHUNK_BYTES
        return data

    def count_write(self) -> None:
        self._unanswered_bytes = 0


class StreamPipe:
    """A bidirectional byte stream over an asyncio reader and writer.

    `buffered` holds bytes that were already read from the connection, which `read` returns first.
    """

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, buffered: bytes = b"") -> None:
        self._reader, self._writer, self._buffered = reader, writer, buffered
        self._pacer = _ReadPacer()

    async def read(self) -> bytes:
        """Return the next chunk of received data, or empty bytes at EOF."""
        if self._buffered:
            data, self._buffered = self._buffered, b""
            return data
        await self._pacer.wait()
        return self._pacer.count_read(await self._reader.read(MAX_READ_BYTES))

    async def write(self, data: bytes) -> None:
        """Write data and wait until there is room for more."""
        self._pacer.count_write()
        if not self._writer.is_closing():  # uvloop would raise RuntimeError, where `drain` raises an OSError.
            self._writer.write(data)
        await self._writer.drain()

    async def close_write(self) -> None:
        """Send EOF after the buffered data, or close the whole connection if it does not support half-close."""
        await self._writer.drain()
        if self._writer.can_write_eof():
            self._writer.write_eof()
        else:
            self._writer.close()

    def close(self) -> None:
        self._writer.close()

    @property
    def writer(self) -> asyncio.StreamWriter:
        return self._writer

    def detach(self) -> Pipe:
        """Return a replacement for this pipe that can still be read after a write has failed. It cannot use TLS."""
        if self._writer.is_closing():
            return self
        own = socket.socket(fileno=os.dup(self._writer.get_extra_info("socket").fileno()))
        own.setblocking(False)
        self._writer.close()
        return _DetachedPipe(own, self)


class _DetachedPipe:
    """A pipe directly over a socket, because an asyncio transport drops its unread data when a write fails."""

    def __init__(self, own: socket.socket, previous: Pipe) -> None:
        self._socket = own
        self._previous: Pipe | None = previous
        """The closed pipe, which holds the data that arrived before the socket was taken over."""
        self._pacer = _ReadPacer()

    async def read(self) -> bytes:
        if self._previous is not None:
            if data := await self._previous.read():
                return data
            self._previous = None
        await self._pacer.wait()
        return self._pacer.count_read(
            await asyncio.get_running_loop().sock_recv(self._socket, self._pacer.read_bytes)
        )

    async def write(self, data: bytes) -> None:
        self._pacer.count_write()
        await asyncio.get_running_loop().sock_sendall(self._socket, data)

    async def close_write(self) -> None:
        self._socket.shutdown(socket.SHUT_WR)

    def close(self) -> None:
        self._socket.close()


def hijack_connection(transport: asyncio.Transport, previous: asyncio.BaseProtocol) -> StreamPipe:
    """Take over a connection that an HTTP server accepted, and return it as a raw stream.

    `previous`, the server's own protocol object, is still notified when the connection closes.
    """
    reader = asyncio.StreamReader(limit=CHUNK_BYTES)
    protocol = _HijackedProtocol(reader, previous)
    protocol.connection_made(transport)
    transport.set_protocol(protocol)
    transport.resume_reading()
    writer = asyncio.StreamWriter(transport, protocol, reader, asyncio.get_running_loop())
    return StreamPipe(reader, writer)


class _HijackedProtocol(asyncio.StreamReaderProtocol):
    def __init__(self, reader: asyncio.StreamReader, previous: asyncio.BaseProtocol) -> None:
        super().__init__(reader)
        self._previous = previous

    def connection_lost(self, exc: Exception | None) -> None:
        super().connection_lost(exc)
        asyncio.get_running_loop().call_soon(self._previous.connection_lost, exc)


async def relay(one: Pipe, two: Pipe) -> None:
    """Copy bytes both ways until either side ends, then close both. Data sent before the EOF is delivered."""

    async def forward(source: Pipe, target: Pipe) -> None:
        with contextlib.suppress(OSError):
            await _copy(source, target)
            await target.close_write()

    with contextlib.closing(two), contextlib.closing(one):
        await background.wait_first(forward(one, two), forward(two, one))


async def relay_session(client: Pipe, backend: Pipe) -> None:
    """Relay like `relay`, but deliver the backend's last bytes even if it ends while the client is still sending.

    Closing a socket with unread input resets the connection, which destroys the output in flight. So the client's
    input is discarded until it closes, which it does once it has read the end of the session.
    """

    async def send_input() -> None:
        with contextlib.suppress(OSError):
            await _copy(client, backend)
        with contextlib.suppress(OSError):
            await _discard(client, None)

    async def send_output() -> None:
        with contextlib.suppress(OSError):
            await _copy(backend, client)

    with contextlib.closing(client):
        with contextlib.closing(backend):
            await background.wait_first(send_input(), send_output())
        with contextlib.suppress(OSError):  # This includes TimeoutError.
            async with asyncio.timeout(LINGER_TIMEOUT_S):
                await _discard(client, LINGER_QUIET_S)


async def _copy(source: Pipe, target: Pipe) -> None:
    while data := await source.read():
        await target.write(data)


async def _discard(source: Pipe, quiet_s: float | None) -> None:
    """Read until EOF. Raises TimeoutError if nothing arrives for `quiet_s`."""
    while True:
        async with asyncio.timeout(quiet_s):
            if not await source.read():
                return
