"""Defines `Pipe`, a bidirectional byte stream over a socket, TLS, a hijacked HTTP connection or WebSocket messages.

The SPDY session, the relay and the tunnels all use `Pipe`, so any two transports can be connected.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final, Protocol

from argosy.tasks import background

CHUNK_BYTES: Final = 64 << 10


class Pipe(Protocol):
    """A bidirectional asynchronous byte stream, such as a socket or a tunnel over WebSocket messages."""

    async def read(self) -> bytes:
        """Return up to CHUNK_BYTES of data, or empty bytes at EOF. Raises OSError if the connection fails."""

    async def write(self, data: bytes) -> None:
        """Write data and wait until there is room for more. Raises OSError if the connection fails."""

    async def close_write(self) -> None:
        """Close the write side, or the whole pipe if the transport does not support half-close."""

    def close(self) -> None:
        """Close both directions. This is idempotent."""


class StreamPipe:
    """A bidirectional byte stream over an asyncio reader and writer.

    `buffered` holds bytes that were already read from the connection, which `read` returns first.
    """

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, buffered: bytes = b"") -> None:
        self._reader, self._writer, self._buffered = reader, writer, buffered

    async def read(self) -> bytes:
        """Return the next chunk of received data, or empty bytes at EOF."""
        if self._buffered:
            data, self._buffered = self._buffered, b""
            return data
        return await self._reader.read(CHUNK_BYTES)

    async def write(self, data: bytes) -> None:
        """Write data and wait until there is room for more."""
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
            while data := await source.read():
                await target.write(data)
            await target.close_write()

    tasks = [background.spawn(forward(one, two), "stream relay"), background.spawn(forward(two, one), "stream relay")]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        one.close()
        two.close()
