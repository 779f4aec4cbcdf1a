"""Tests for response backpressure: how much is buffered for a client that does not read, and when it is dropped.
They run in virtual time, on transports that accept only as much as the test allows.
"""

from __future__ import annotations

import asyncio
import gzip
from types import SimpleNamespace

import hpack
import pytest

from argosy.control_plane.apiserver.edges.rest import backpressure, connections, http2
from argosy.control_plane.apiserver.edges.rest.backpressure import (
    MOST_AT_ONCE,
    PIECE_BYTES,
    USER,
    PacedResponse,
    Pieces,
    fits,
)
from argosy.wire.http2 import frames
from argosy.wire.http2.connection import WRITE_BUFFER_BYTES
from tests.scene import scene, virtual_time

PART = bytes(100_000)
"""Shared by all responses, as cached data is."""
PARTS = 100
FULL_BYTES = 64 << 10


class Wire(asyncio.Transport):
    """A fake transport whose client consumes data only when the test calls `read`."""

    def __init__(self, protocol) -> None:
        super().__init__()
        self.protocol = protocol
        self.written = bytearray()
        self.unread_bytes = 0
        self.is_over = False
        protocol.connection_made(self)

    def write(self, data) -> None:
        self.written += data
        self.unread_bytes += len(data)
        if self.unread_bytes > FULL_BYTES:
            self.protocol.pause_writing()

    def read(self, size: int) -> None:
        self.unread_bytes -= min(size, self.unread_bytes)
        if self.unread_bytes <= FULL_BYTES:
            self.protocol.resume_writing()

    def get_write_buffer_size(self) -> int:
        return self.unread_bytes

    def set_write_buffer_limits(self, high=None, low=None) -> None: ...

    def is_closing(self) -> bool:
        return self.is_over

    def abort(self) -> None:
        self.is_over = True
        asyncio.get_running_loop().call_soon(self.protocol.connection_lost, None)

    close = abort


class Answers:
    """A request handler that streams large responses and counts the bytes produced for each."""

    def __init__(self, *, lasts: bool = False) -> None:
        self.lasts = lasts
        self.made = []
        self.user = "somebody"

    async def __call__(self, http):
        if isinstance(http.protocol, connections.Connection):
            http.protocol.asks()
        http[USER] = self.user
        if self.lasts:
            connections.lasts(http)
        number = len(self.made)
        self.made.append(0)

        def parts():
            for _ in range(PARTS):
                self.made[number] += len(PART)
                yield PART

        return PacedResponse(parts(), {})


def two(answers, streams: int, window_bytes: int = frames.DEFAULT_WINDOW_BYTES):
    """Open an HTTP/2 connection and send a request on each of `streams` streams."""
    edge = http2.Edge(answers)
    wire = Wire(http2.RestConnection(edge))
    edge.watch_over()
    encoder = hpack.Encoder()
    asked = [frames.PREFACE, frames.settings({frames.INITIAL_WINDOW_SIZE: window_bytes})]
    if window_bytes > frames.DEFAULT_WINDOW_BYTES:
        asked.append(frames.window_update(0, window_bytes))
    for number in range(streams):
        head = encoder.encode([(":method", "GET"), (":scheme", "https"), (":path", "/")])
        asked.append(frames.frame(frames.HEADERS, frames.END_HEADERS | frames.END_STREAM, 2 * number + 1, head))
    wire.protocol.data_received(b"".join(asked))
    return wire


def one(answers):
    """Open an HTTP/1.1 connection and send one request."""
    wire = Wire(connections.Server(answers)())
    wire.protocol.data_received(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
    return wire


def resets(wire) -> list[int]:
    """Return the IDs of the streams that the server reset."""
    found, at = [], 0
    while at < len(wire.written):
        size = int.from_bytes(wire.written[at : at + 3], "big")
        if wire.written[at + 3] == frames.RST_STREAM:
            found.append(int.from_bytes(wire.written[at + 5 : at + 9], "big"))
        at += frames.HEAD_BYTES + size
    return found


async def live(wire, seconds: int, read=lambda: None) -> None:
    """Keep the connection alive for `seconds` by sending a PING acknowledgement every second."""
    for _ in range(seconds):
        await asyncio.sleep(1)
        wire.protocol.data_received(frames.frame(frames.PING, frames.ACK, 0, bytes(8)))
        read()


@pytest.mark.parametrize("window_bytes", [frames.DEFAULT_WINDOW_BYTES, frames.MAX_WINDOW_BYTES >> 1])
@scene(virtual_time)
async def test_unread_responses_on_one_connection_buffer_a_bounded_amount(*, window_bytes) -> None:
    answers = Answers()
    wire = two(answers, http2.MOST_STREAMS, window_bytes)
    await asyncio.sleep(1)
    assert len(answers.made) == http2.MOST_STREAMS
    assert sum(answers.made) <= 2 * WRITE_BUFFER_BYTES
    wire.abort()


@scene(virtual_time)
async def test_max_concurrent_streams_matches_upstream() -> None:
    answers = Answers()
    wire = two(answers, 101)
    size = int.from_bytes(wire.written[:3], "big")
    settings = dict(frames.parse_settings(bytes(wire.written[frames.HEAD_BYTES : frames.HEAD_BYTES + size])))
    assert settings[frames.MAX_CONCURRENT_STREAMS] == 100
    assert resets(wire) == [201]
    wire.abort()


@scene(virtual_time)
async def test_response_is_generated_as_the_client_reads_it() -> None:
    for answers, ask in ((Answers(), one), (Answers(), lambda found: two(found, 1, 1 << 30))):
        wire = ask(answers)
        taken = 0
        while answers.made != [PARTS * len(PART)]:
            await asyncio.sleep(1)
            assert answers.made[0] <= taken + 2 * PIECE_BYTES
            taken += wire.unread_bytes
            wire.read(wire.unread_bytes)
        await asyncio.sleep(1)
        assert wire.written.count(0) >= PARTS * len(PART)
        wire.abort()


@pytest.mark.parametrize("lasts", [False, True], ids=["a list", "a watch"])
@scene(virtual_time)
async def test_unread_response_is_aborted_after_a_minute_unless_long_running(*, lasts) -> None:
    first, second = one(Answers(lasts=lasts)), two(Answers(lasts=lasts), 3)
    await live(second, 55)
    assert not first.is_over and not resets(second)
    await live(second, 20)
    assert first.is_over is not lasts
    assert resets(second) == ([] if lasts else [1, 3, 5])
    assert not second.is_over
    for wire in (first, second):
        wire.abort()


@scene(virtual_time)
async def test_slow_reader_is_not_disconnected(*, monkeypatch) -> None:
    """The HTTP/1.1 client shows progress through TCP acknowledgements, the HTTP/2 client through window updates."""
    first = one(Answers())
    monkeypatch.setattr(connections, "acknowledged_bytes", lambda _: int(asyncio.get_running_loop().time()) // 40)
    second = two(Answers(), 1)

    def read() -> None:
        if int(asyncio.get_running_loop().time()) % 40 == 0:
            second.read(1 << 20)
            second.protocol.data_received(frames.window_update(0, 100) + frames.window_update(1, 100))

    await live(second, 600, read)
    assert not first.is_over and not resets(second)
    for wire in (first, second):
        wire.abort()


@scene(virtual_time)
async def test_responses_are_sent_unpaced_while_clients_keep_reading(*, monkeypatch) -> None:
    monkeypatch.setattr(backpressure, "MOST_FULL", 1)
    reader, unread = one(Answers()), one(Answers())
    asked = SimpleNamespace(protocol=reader.protocol)
    assert fits(asked, PIECE_BYTES) and not fits(asked, PIECE_BYTES + 1)
    await asyncio.sleep(1)
    reader.read(reader.unread_bytes)
    assert not fits(asked, 1)
    for wire in (reader, unread):
        wire.abort()
    await asyncio.sleep(1)
    assert fits(asked, 1)


def test_response_chunks_are_sized_to_the_available_buffer(monkeypatch) -> None:
    monkeypatch.setattr(backpressure, "LEAST_BYTES", 2)
    monkeypatch.setattr(backpressure, "PIECE_BYTES", 5)
    pieces = Pieces([b"abc", b"", b"defgh", b"ijklm", b"n"])
    assert [pieces.take(size) for size in (0, 3, 9)] == [b"ab", b"cde", b"fghij"]
    assert not pieces.are_made
    assert pieces.take(9) == b"klmn" and pieces.are_made
    empty = Pieces([])
    assert empty.take(1) == b"" and empty.are_made


@pytest.mark.parametrize("method", ["GET", "HEAD"])
@scene(virtual_time)
async def test_paced_response_is_gzipped_and_head_has_no_body(*, method) -> None:
    async def answer(http):
        return PacedResponse([b"a" * 300_000, b"b"], {}, packed=True)

    wire = Wire(connections.Server(answer)())
    wire.protocol.data_received(f"{method} / HTTP/1.0\r\n\r\n".encode())
    await asyncio.sleep(1)
    _, _, body = bytes(wire.written).partition(b"\r\n\r\n")
    assert gzip.decompress(body) == (b"a" * 300_000 + b"b" if method == "GET" else b"")


@scene(virtual_time)
async def test_concurrent_paced_responses_are_limited_per_user() -> None:
    answers = Answers()
    wires = [one(answers) for _ in range(MOST_AT_ONCE + 1)]
    await asyncio.sleep(1)
    assert [number for number, made in enumerate(answers.made) if not made] == [MOST_AT_ONCE]
    answers.user = "another"
    wires.append(one(answers))
    await asyncio.sleep(1)
    assert answers.made[-1]
    await asyncio.sleep(70)
    assert answers.made[MOST_AT_ONCE]
    for wire in wires:
        wire.abort()
