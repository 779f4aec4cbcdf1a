"""Test the HTTP/2 client against servers that reject calls, disconnect or go silent. See also test_rpc.py."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from unittest import mock

import pytest

from argosy._wire.http2 import client_connection, connection, frames
from argosy._wire.http2.caller import Http2Channel
from argosy._wire.http2.headers import OK_TRAILERS, RESPONSE_HEADERS, encode_literal, encode_trailers
from argosy._wire.http2.network import Http2Network
from argosy._wire.rpc import Call, Code, Methods, RpcError
from tests.support.scene import scene

Frame = tuple[int, int, int, bytes]
Script = Callable[["ScriptedConnection"], Awaitable[None]]
LAST = frames.END_HEADERS | frames.END_STREAM


class ScriptedConnection:
    """One connection of a server whose behaviour the test scripts."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self.calls = self.pings = 0

    async def next(self, kind: int) -> Frame:
        """Return the next frame of this kind, skipping others."""
        while True:
            head = await self._reader.readexactly(frames.FRAME_HEADER_BYTES)
            payload = await self._reader.readexactly(int.from_bytes(head[:3], "big"))
            self.calls += head[3] == frames.HEADERS
            self.pings += head[3] == frames.PING
            if head[3] == kind:
                return kind, head[4], int.from_bytes(head[5:], "big"), payload

    def send(self, *parts: bytes) -> None:
        self._writer.write(b"".join(parts))

    def send_response(self, stream: int, message: bytes) -> None:
        self.send(
            frames.encode_frame(frames.HEADERS, frames.END_HEADERS, stream, RESPONSE_HEADERS),
            frames.encode_frame(frames.DATA, 0, stream, b"\0" + len(message).to_bytes(4, "big") + message),
            frames.encode_frame(frames.HEADERS, LAST, stream, OK_TRAILERS),
        )


class ScriptedServer:
    """Runs a script for each connection."""

    def __init__(self, *scripts: Script, path: str = "") -> None:
        self._path = path
        self._scripts = iter(scripts)
        self.connections = 0

    async def __aenter__(self) -> Http2Channel:
        if self._path:
            self._server = await asyncio.start_unix_server(self._serve, self._path)
            self._caller = Http2Channel(f"unix:{self._path}", None)
        else:
            self._server = await asyncio.start_server(self._serve, "127.0.0.1", 0)
            self._caller = Http2Channel(f"127.0.0.1:{self._server.sockets[0].getsockname()[1]}", None)
        return self._caller

    async def __aexit__(self, *unused: object) -> None:
        await self._caller.close()
        self._server.close()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        await reader.readexactly(len(frames.PREFACE))
        writer.write(frames.encode_settings({}))
        try:
            await next(self._scripts)(ScriptedConnection(reader, writer))
        except asyncio.IncompleteReadError:
            """The client disconnected."""
        writer.close()


async def echo(peer: ScriptedConnection) -> None:
    while True:
        _, _, stream, payload = await peer.next(frames.DATA)
        peer.send_response(stream, payload[5:])


def run(body: Callable[[], Awaitable[None]]) -> None:
    asyncio.run(asyncio.wait_for(body(), 60))


async def expect_rpc_error(call: Awaitable[bytes]) -> RpcError:
    with pytest.raises(RpcError) as caught:
        await call
    return caught.value


def head(block: bytes, flags: int = frames.END_HEADERS) -> bytes:
    return frames.encode_frame(frames.HEADERS, flags, 1, block)


OPENING = head(RESPONSE_HEADERS)


def _page(status: bytes) -> bytes:
    opening = head(encode_literal(b":status", status))
    return opening + frames.encode_frame(frames.DATA, frames.END_STREAM, 1, b"<html>Bad Gateway</html>")


@pytest.mark.parametrize(
    ("answer", "code"),
    [
        (head(RESPONSE_HEADERS + encode_trailers(5, "not here", {}), LAST), Code.NOT_FOUND),
        (head(RESPONSE_HEADERS + encode_trailers(99, "", {}), LAST), Code.UNKNOWN),
        (frames.encode_frame(frames.HEADERS, LAST, 1, encode_literal(b":status", b"503")), Code.UNAVAILABLE),
        *((_page(status), Code.UNAVAILABLE) for status in (b"502", b"503", b"504")),
        (frames.encode_header_block(1, 0, b"\x88" + encode_literal(b"content-type", b"text/html"), 99), Code.UNKNOWN),
        (frames.encode_header_block(1, 0, encode_literal(b":status", b"103"), 99) + _page(b"503"), Code.UNAVAILABLE),
        (frames.encode_header_block(1, 1, encode_trailers(5, "a" * 70_000, {}), 16_384), Code.RESOURCE_EXHAUSTED),
        (OPENING + frames.encode_frame(frames.DATA, 0, 1, b"\1\0\0\0\0"), Code.INTERNAL),
        (frames.encode_rst_stream(1, frames.INADEQUATE_SECURITY), Code.PERMISSION_DENIED),
        (_page(b"500"), Code.UNKNOWN),
        (head(RESPONSE_HEADERS + OK_TRAILERS, LAST), Code.INTERNAL),
        (OPENING + frames.encode_frame(frames.DATA, frames.END_STREAM, 1, b"\0\0\0\0\1x"), Code.INTERNAL),
        (OPENING + frames.encode_frame(frames.DATA, 0, 1, b"\0\xff\0\0\0"), Code.RESOURCE_EXHAUSTED),
        (frames.encode_rst_stream(1, frames.REFUSED_STREAM), Code.UNAVAILABLE),
        (frames.encode_rst_stream(1, frames.INTERNAL_ERROR), Code.INTERNAL),
        (frames.encode_goaway(0, frames.NO_ERROR), Code.UNAVAILABLE),
        (frames.encode_frame(frames.PUSH_PROMISE, 0, 1, b"\0\0\0\2"), Code.UNAVAILABLE),
    ],
    ids=lambda value: repr(value)[:60],
)
@scene(run)
async def test_call_ended_without_a_response_gets_the_right_code(*, answer: bytes, code: Code) -> None:
    async def script(peer: ScriptedConnection) -> None:
        await peer.next(frames.DATA)
        peer.send(answer)
        await peer.next(frames.GOAWAY)

    async with ScriptedServer(script) as caller:
        assert (await expect_rpc_error(caller.unary("/t.T/Any", b"x", timeout_s=20))).code is code


@scene(run)
async def test_caller_reconnects_after_the_server_goes_away() -> None:
    async def goes(peer: ScriptedConnection) -> None:
        _, _, stream, payload = await peer.next(frames.DATA)
        peer.send(frames.encode_goaway(stream, frames.NO_ERROR))
        peer.send_response(stream, payload[5:])
        await peer.next(frames.GOAWAY)

    server = ScriptedServer(goes, echo)
    async with server as caller:
        assert await caller.unary("/t.T/Echo", b"one") == b"one"
        assert await caller.unary("/t.T/Echo", b"two") == b"two"
    assert server.connections == 2


@scene(run)
async def test_dead_connection_is_replaced_after_a_call_times_out(*, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client_connection, "PING_TIMEOUT_S", 0.05)

    async def falls_silent(peer: ScriptedConnection) -> None:
        peer.send_response((await peer.next(frames.DATA))[2], b"first")
        await peer.next(frames.GOAWAY)

    async with ScriptedServer(falls_silent, echo) as caller:
        assert await caller.unary("/t.T/Echo", b"x") == b"first"
        waits = asyncio.ensure_future(caller.unary("/t.T/Echo", b"waits"))
        assert (await expect_rpc_error(caller.unary("/t.T/Echo", b"x", timeout_s=0.1))).code is Code.DEADLINE_EXCEEDED
        assert (await expect_rpc_error(waits)).code is Code.UNAVAILABLE
        assert await caller.unary("/t.T/Echo", b"again") == b"again"


@scene(run)
async def test_keepalive_pings_are_sent_only_during_calls(*, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connection, "PING_AFTER_IDLE_S", 0.0)

    async def script(peer: ScriptedConnection) -> None:
        peer.send_response((await peer.next(frames.DATA))[2], b"first")
        _, _, stream, _ = await peer.next(frames.DATA)
        assert not peer.pings
        await peer.next(frames.PING)
        peer.send_response(stream, b"second")
        await peer.next(frames.GOAWAY)

    async with ScriptedServer(script) as caller:
        await caller.unary("/t.T/Any", b"")
        caller.start_liveness_checks()
        second = asyncio.ensure_future(caller.unary("/t.T/Any", b""))
        await asyncio.sleep(0)
        caller.start_liveness_checks()
        assert await second == b"second"


@pytest.mark.parametrize("is_local", [True, False], ids=["a runtime's socket", "one that said so"])
@scene(run)
async def test_caller_pings_less_after_a_server_rejects_its_pings(
    *, is_local: bool, monkeypatch, tmp_path_factory
) -> None:
    monkeypatch.setattr(connection, "PING_AFTER_IDLE_S", 0.0)
    is_asked = asyncio.Event()

    async def complains(peer: ScriptedConnection) -> None:
        await peer.next(frames.DATA)
        peer.send(frames.encode_frame(frames.GOAWAY, 0, 0, bytes(7) + b"\x0btoo_many_pings"))

    async def counts(peer: ScriptedConnection) -> None:
        quiet = (await peer.next(frames.DATA))[2]
        is_asked.set()
        peer.send_response((await peer.next(frames.DATA))[2], b"")
        peer.send_response(quiet, b"%d pings" % peer.pings)
        await peer.next(frames.GOAWAY)

    path = f"{tmp_path_factory.mktemp('cri')}/s"
    async with ScriptedServer(counts, path=path) if is_local else ScriptedServer(complains, counts) as caller:
        if not is_local:
            await expect_rpc_error(caller.unary("/t.T/Any", b""))
        waiting = asyncio.ensure_future(caller.unary("/t.T/Any", b""))
        await is_asked.wait()
        caller.start_liveness_checks()
        await caller.unary("/t.T/Any", b"")
        assert await waiting == b"0 pings"


@scene(run)
async def test_caller_respects_max_concurrent_streams() -> None:
    under_way: list[int] = []

    async def script(peer: ScriptedConnection) -> None:
        peer.send(frames.encode_settings({frames.MAX_CONCURRENT_STREAMS: 2}))
        peer.send_response((await peer.next(frames.DATA))[2], b"first")
        for answered in range(1, 7, 2):
            streams = [(await peer.next(frames.DATA))[2] for _ in range(2)]
            # Everything that the client has already sent arrives before its acknowledgement of this PING.
            peer.send(frames.encode_frame(frames.PING, 0, 0, b"and then"))
            await peer.next(frames.PING)
            under_way.append(peer.calls - answered)
            for stream in streams:
                peer.send_response(stream, b"more")

    async with ScriptedServer(script) as caller:
        await caller.unary("/t.T/Any", b"")
        assert await asyncio.gather(*(caller.unary("/t.T/Any", b"") for _ in range(6))) == [b"more"] * 6
    assert under_way == [2, 2, 2]


@scene(run)
async def test_messages_larger_than_the_flow_control_window_pass_both_ways() -> None:
    size = 3 * client_connection.WINDOW_BYTES

    async def reverse(request: bytes, call: Call) -> bytes:
        return request[::-1]

    async def twice(requests: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
        async for request in requests:
            yield request
            yield request

    network = Http2Network()
    server = await network.serve("127.0.0.1:0", Methods({"/t.T/Reverse": reverse}, {"/t.T/Twice": twice}))
    caller = network.dial(server.address)
    message = b"a" + bytes(size)
    try:
        assert await caller.unary("/t.T/Reverse", message) == message[::-1]
        assert [answer async for answer in caller.stream("/t.T/Twice", message)] == [message, message]
    finally:
        await caller.close()
        await server.stop(0)


def test_large_batch_of_calls_is_flushed_early() -> None:
    async def body() -> None:
        transport = mock.Mock(**{"is_closing.return_value": False})
        link = client_connection.ClientConnection(
            Http2Channel("127.0.0.1:1", None), client_connection.PingPolicy(False)
        )
        link.connection_made(transport)
        await asyncio.sleep(0)
        transport.write.reset_mock()
        for _ in range(3 * client_connection.MAX_CALLS_PER_WRITE - 1):
            link.new_call().send_unary_request(b"head", b"message")
        assert transport.write.call_count == 2

    asyncio.run(body())


@pytest.mark.parametrize(
    "release", [frames.encode_goaway(3, frames.NO_ERROR), frames.encode_settings({frames.MAX_CONCURRENT_STREAMS: 2})]
)
@scene(run)
async def test_a_call_that_waits_for_a_stream_goes_on_when_the_server_allows(*, release: bytes) -> None:
    async def script(peer: ScriptedConnection) -> None:
        await peer.next(frames.DATA)
        peer.send(frames.encode_settings({frames.MAX_CONCURRENT_STREAMS: 1, frames.HEADER_TABLE_SIZE: 0}))
        peer.send_response(1, b"")
        assert (await peer.next(frames.HEADERS))[3][0] == 0x20, "the lowered table size is confirmed"
        while not (await peer.next(frames.DATA))[1] & frames.END_STREAM:
            pass
        peer.send(release)
        await echo(peer)

    async with ScriptedServer(script, echo) as caller:
        await caller.unary("/t.T/Echo", b"")
        unanswered = asyncio.create_task(caller.unary("/t.T/Echo", b""))
        assert await asyncio.create_task(caller.unary("/t.T/Echo", b"two")) == b"two"
        assert unanswered.cancel()


@scene(run)
async def test_close_leaves_no_connection_for_the_event_loop_to_finish() -> None:
    async with ScriptedServer(echo) as caller:
        await caller.unary("/t.T/Echo", b"")
    assert not caller.connections


MESSAGE = frames.encode_frame(frames.DATA, 0, 1, b"\0\0\0\0\1a")
OK = head(OK_TRAILERS, LAST)
MALFORMED = {
    "no headers": [MESSAGE, head(RESPONSE_HEADERS + OK_TRAILERS, LAST)],
    "no :status": [head(RESPONSE_HEADERS[1:]), MESSAGE, OK],
    "headers twice": [OPENING, MESSAGE, head(encode_literal(b"a", b"b")), OK],
    ":status in trailers": [OPENING, MESSAGE, head(RESPONSE_HEADERS + OK_TRAILERS, LAST)],
    "late :status": [head(RESPONSE_HEADERS[1:] + RESPONSE_HEADERS[:1]), MESSAGE, OK],
    "a request's field": [head(RESPONSE_HEADERS + encode_literal(b":path", b"/")), MESSAGE, OK],
    "a line break": [head(RESPONSE_HEADERS + encode_literal(b"a", b"b\nc")), MESSAGE, OK],
    "push enabled": [frames.encode_settings({frames.ENABLE_PUSH: 1}), OPENING, MESSAGE, OK],
}


@pytest.mark.parametrize("name", MALFORMED)
@scene(run)
async def test_a_malformed_response_is_no_success(*, name: str) -> None:
    async def script(peer: ScriptedConnection) -> None:
        await peer.next(frames.DATA)
        peer.send(*MALFORMED[name])
        await echo(peer)

    async with ScriptedServer(script) as caller:
        with pytest.raises(RpcError):
            await caller.unary("/t.T/Echo", b"")
