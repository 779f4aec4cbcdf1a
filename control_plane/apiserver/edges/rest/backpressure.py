"""Produces large responses only as fast as the client reads them, so that an unread response holds little memory.

A body consists of parts, which are bytes from the watch cache or are generated lazily. The next piece is joined from
those parts, and compressed, only after the client has read the previous one. Building a list of hundreds of megabytes
at once would also copy it several times, and compressing it would block all other requests for many seconds. Upstream
also encodes lists item by item (KEP-5116).
"""

from __future__ import annotations

import asyncio
import struct
import zlib
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import Final

from aiohttp import web
from aiohttp.abc import AbstractStreamWriter
from isal import isal_zlib

from argosy.control_plane.apiserver.edges.rest import connections, http2
from argosy.control_plane.apiserver.edges.rest.caller_places import CallerPlaces
from argosy.control_plane.apiserver.types import offload

PIECE_BYTES: Final = 512 << 10
LEAST_BYTES: Final = 16 << 10
"""The minimum size of a response chunk, however small the client's flow-control window is."""
WRITE_BYTES: Final = 128 << 10
"""The size of one write over HTTP/1.1. It is small because a connection's TLS buffers never shrink."""
MOST_FULL: Final = 50
"""Once this many HTTP/1.1 connections have full write buffers, every large response is sent in chunks."""
MOST_AT_ONCE: Final = 100
"""The limit on one user's concurrent paced responses. Further ones wait until one is read or abandoned."""
USER: Final = web.RequestKey("user", str)
"""The name of the requesting user. Set by `rest.app`."""
_PLACES: Final = CallerPlaces(MOST_AT_ONCE)
SAMPLE_BYTES: Final = 4 << 10
WORTHWHILE: Final = 0.7
"""A chunk is compressed only if a sample of it shrinks below this fraction of its size."""
_GZIP_HEAD: Final = b"\x1f\x8b\x08\0\0\0\0\0\0\xff"


class PacedResponse(web.StreamResponse):
    """A response whose body is produced chunk by chunk as the client reads it.
    `packed` compresses the body with gzip. `aside` produces the chunks in a thread, for bodies that are expensive to
    encode.
    """

    _send_headers_immediately = False  # Send them with the first piece, as aiohttp's `Response` does.

    def __init__(
        self,
        parts: Iterable[bytes],
        headers: Mapping[str, str],
        status: int = 200,
        *,
        packed: bool = False,
        aside: bool = False,
    ) -> None:
        super().__init__(status=status, headers=headers)
        self._pieces = Pieces(parts)
        self._gzip = Gzip() if packed else None
        self._work_bytes = PIECE_BYTES if aside else 0
        self._writer: AbstractStreamWriter | None = None
        self._user = ""

    async def prepare(self, request: web.BaseRequest) -> AbstractStreamWriter | None:
        writer = await super().prepare(request)
        if request.method != "HEAD":
            self._writer = writer
        self._user = request.get(USER, "")
        return writer

    async def write_eof(self, data: bytes = b"") -> None:
        writer, self._writer = self._writer, None
        if writer is None:
            await super().write_eof(data)
            return
        async with _PLACES.of(self._user):
            while True:
                if isinstance(writer, http2.ResponseWriter):
                    await writer.feed(self._make)
                else:
                    await writer.drain()
                    data = await self._make(PIECE_BYTES if self._gzip is not None else WRITE_BYTES)
                    while len(data) > WRITE_BYTES:
                        await writer.write(data[:WRITE_BYTES])
                        data = data[WRITE_BYTES:]
                if self._pieces.are_made:
                    break
                if data:
                    await writer.write(data)
                await asyncio.sleep(0)  # Let other tasks run between pieces.
            await super().write_eof(data)

    async def _make(self, room_bytes: int) -> bytes:
        return await offload.run(self._work_bytes, partial(self._piece, room_bytes))

    def _piece(self, room_bytes: int) -> bytes:
        content = self._pieces.take(room_bytes)
        return content if self._gzip is None else self._gzip.pack(content, is_last=self._pieces.are_made)


def fits(http: web.BaseRequest, size: int) -> bool:
    """Return whether the client can take `size` bytes now, so that the response can be sent whole, which is fastest.

    HTTP/1.1 has no flow-control window, so its clients are assumed to read unless many connections are full.
    """
    protocol: object = http.protocol
    if isinstance(protocol, http2.StreamLink):
        return size <= min(protocol.room_bytes, PIECE_BYTES)
    return size <= PIECE_BYTES and len(connections.FULL) < MOST_FULL


class Pieces:
    """Regroups the byte strings of a response body into chunks of the size that the client can accept."""

    def __init__(self, parts: Iterable[bytes]) -> None:
        self._parts = iter(parts)
        self._rest: bytes | memoryview = b""
        self.are_made = False
        """True once the last chunk has been taken."""

    async def send(self, writer: AbstractStreamWriter) -> None:
        """Send every chunk, each after the client has read the previous one.
        Raises ConnectionError if the client disconnects.
        """
        while not self.are_made:
            if isinstance(writer, http2.ResponseWriter):
                await writer.feed(self._next)
            else:
                await writer.drain()
                await writer.write(self.take(WRITE_BYTES))

    async def _next(self, room_bytes: int) -> bytes:
        return self.take(room_bytes)

    def take(self, room_bytes: int) -> bytes:
        """Return the next chunk, aiming for `room_bytes` clamped between `LEAST_BYTES` and `PIECE_BYTES`."""
        size = min(max(room_bytes, LEAST_BYTES), PIECE_BYTES)
        found: list[bytes | memoryview] = [self._rest] if self._rest else []
        total = len(self._rest)
        self._rest = b""
        if total < size:
            for part in self._parts:
                found.append(part)
                total += len(part)
                if total >= size:
                    break
            else:
                self.are_made = True
                return _joined(found)
        if total > size:
            last = memoryview(found[-1])
            at = len(last) - (total - size)
            found[-1], self._rest = last[:at], last[at:]
        return _joined(found)


def _joined(parts: Sequence[bytes | memoryview]) -> bytes:
    only = parts[0] if len(parts) == 1 else None
    return only if isinstance(only, bytes) else b"".join(parts)


class Gzip:
    """Builds a gzip stream in which each piece is compressed independently.

    A piece that barely compresses, such as base64 Secret data, is not worth the CPU time and is written as stored
    blocks (RFC 1951).
    """

    def __init__(self) -> None:
        self._checksum = self._size = 0

    def pack(self, content: bytes, *, is_last: bool) -> bytes:
        is_first = not self._size
        if is_first and is_last:
            return pack(content)
        self._checksum = isal_zlib.crc32(content, self._checksum)
        self._size += len(content)
        sample = content[len(content) // 2 :][:SAMPLE_BYTES]
        shrinks = len(isal_zlib.compress(sample, 1)) < WORTHWHILE * len(sample)
        packer = isal_zlib.compressobj(1, zlib.DEFLATED, -15) if shrinks else zlib.compressobj(0, zlib.DEFLATED, -15)
        head = _GZIP_HEAD if is_first else b""
        end = struct.pack("<II", self._checksum, self._size & 0xFFFFFFFF) if is_last else b""
        mode = zlib.Z_FINISH if is_last else zlib.Z_SYNC_FLUSH
        return b"".join((head, packer.compress(content), packer.flush(mode), end))


def pack(content: bytes) -> bytes:
    """Compress a whole body with gzip."""
    packer = isal_zlib.compressobj(1, isal_zlib.DEFLATED, 31)
    packed: bytes = packer.compress(content) + packer.flush()
    return packed
