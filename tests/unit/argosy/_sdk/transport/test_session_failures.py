"""Tests the limits of an HTTP session, and how it explains a failed connection. aiohttp's requests are simulated."""

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator
from unittest.mock import AsyncMock, MagicMock, Mock

import aiohttp
import pytest

from argosy import ApiError
from argosy._sdk.config.credentials import Credential
from argosy._sdk.config.server import ServerConfig
from argosy._sdk.transport import http_session
from argosy._wire.rpc import RpcError
from tests.support.scene import scene, virtual_time


@pytest.fixture
def send(monkeypatch: pytest.MonkeyPatch) -> AsyncMock:
    """Return the function that stands in for every request and WebSocket handshake."""
    fake = AsyncMock()
    for name in ("request", "ws_connect"):
        monkeypatch.setattr(aiohttp.ClientSession, name, fake)
    return fake


@contextlib.asynccontextmanager
async def session_for(**settings: str) -> AsyncIterator[http_session.HttpSession]:
    session = http_session.HttpSession(ServerConfig("http://api.test", **settings), "me", Mock(), Mock())
    try:
        yield session
    finally:
        await session.close()


class Response(contextlib.nullcontext):
    def __init__(self, status: int, readany: object = None) -> None:
        super().__init__(self)
        self.status = status
        self.headers = {}
        self.content = Mock(readany=readany)

    async def read(self) -> bytes:
        return await asyncio.sleep(1, b"body")


@pytest.mark.parametrize(
    ("error", "message"),
    [
        (
            aiohttp.ClientHttpProxyError(Mock(), (), status=407, message="Who"),
            "UNAVAILABLE: .*responded with 407 Who",
        ),
        (aiohttp.ConnectionTimeoutError(), "UNAVAILABLE: cannot connect to http://api.test: timed out"),
        (aiohttp.SocketTimeoutError(), "UNAVAILABLE: .* was silent for 40 s"),
        (TimeoutError(), "DEADLINE_EXCEEDED: http://api.test did not respond in time"),
        (OSError("odd"), "UNAVAILABLE: the connection to http://api.test failed: odd"),
    ],
)
@scene(virtual_time)
async def test_a_failed_connection_is_explained(*, error: Exception, message: str, send: AsyncMock) -> None:
    send.side_effect = error
    async with session_for() as session:
        for request in (
            session.fetch(Credential(), "GET", "/", (), b"", 1),
            session.stream(Credential(), "GET", "/", ()).__aenter__(),
            session.websocket(Credential(), "/", ["a"]).__aenter__(),
        ):
            with pytest.raises(RpcError, match=message):
                await request


@scene(virtual_time)
async def test_a_hundred_requests_are_in_flight_and_their_wait_does_not_count(*, send: AsyncMock) -> None:
    send.return_value = Response(299)
    async with session_for() as session:
        requests = asyncio.gather(*(session.fetch(Credential(), "GET", "/", (), b"", 1.5) for _ in range(101)))
        await asyncio.sleep(0.5)
        assert send.call_count == 100
        assert await requests == [b"body"] * 101


@scene(virtual_time)
async def test_only_a_response_without_a_deadline_must_keep_arriving(*, send: AsyncMock) -> None:
    send.return_value = Response(299)
    async with session_for() as session:
        for timeout_s in (None, 60):
            await session.fetch(Credential(), "GET", "/", (), b"", timeout_s)
        for options in ({}, {"may_idle": True}):
            async with session.stream(Credential(), "GET", "/", (), **options):
                pass
    timeouts = [call.kwargs["timeout"] for call in send.call_args_list]
    assert [(each.connect, each.sock_read) for each in timeouts] == [(10, 40), (10, None)] * 2


@scene(virtual_time)
async def test_only_the_first_mebibyte_of_an_endless_error_is_read(*, send: AsyncMock) -> None:
    readany = AsyncMock(return_value=b"x" * (256 << 10))
    send.return_value = Response(502, readany)
    async with session_for() as session:
        with pytest.raises(ApiError) as caught:
            await session.fetch(Credential(), "GET", "/", (), b"", 1)
    assert (readany.call_count, caught.value.message.count("x")) == (4, 1024)


@scene(virtual_time)
async def test_a_callers_own_authorization_replaces_the_credential(*, send: AsyncMock) -> None:
    send.return_value = Response(200)
    async with session_for() as session:
        await session.fetch(Credential("Bearer ours"), "GET", "/", [("AUTHORIZATION", "theirs")], b"", 9)
    assert [value for name, value in send.call_args.kwargs["headers"] if name.lower() == "authorization"] == [
        "theirs"
    ]


@scene(virtual_time)
async def test_a_websocket_is_pinged_every_five_seconds_and_sees_the_responses(*, send: AsyncMock) -> None:
    websocket = send.return_value = MagicMock(protocol="a", ping=AsyncMock())
    async with session_for() as session, session.websocket(Credential(), "/", ["a"]):
        await asyncio.sleep(21)
    await asyncio.sleep(21)
    assert websocket.ping.call_args_list == [((bytes(8),),)] * 4
    assert (send.call_args.kwargs["autoping"], send.call_args.kwargs["timeout"].ws_close) == (False, 1)


@scene(virtual_time)
async def test_a_failed_ping_or_pong_is_left_for_the_reader_to_notice() -> None:
    messages = [Mock(type=aiohttp.WSMsgType.PING), Mock(type=aiohttp.WSMsgType.BINARY, data=b"last")]
    broken = AsyncMock(side_effect=ConnectionResetError)
    pipe = http_session.WebSocketPipe(Mock(ping=broken, pong=broken, receive=AsyncMock(side_effect=messages)))
    await pipe.ping_forever()
    assert await pipe.read() == b"last"


@pytest.mark.parametrize("proxy_url", ["", "socks5://proxy.test:1", "socks5h://proxy.test:1"])
@scene(virtual_time)
async def test_streams_never_wait_for_a_free_connection(*, proxy_url: str) -> None:
    async with http_session._connector(proxy_url) as connector:
        assert connector.limit == 0


def test_a_vanished_server_is_noticed_by_keepalive_probes() -> None:
    with http_session._probed_socket((socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", 1))) as created:
        names = (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT)
        assert created.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
        assert [created.getsockopt(socket.IPPROTO_TCP, name) for name in names] == [10, 5, 3]
