"""Tests how the sync client's connections are opened, reused and closed. The sockets are simulated."""

import gzip
import io
from collections.abc import Callable
from unittest.mock import Mock

import pytest

from argosy import ApiError
from argosy._sdk.config.credentials import Credential
from argosy._sdk.config.server import ServerConfig
from argosy._sdk.transport import blocking_http
from argosy._wire.rpc import Code, RpcError
from tests.support.clock import ManualClock


def response(status: int = 200, body: bytes = b"{}", header: str = "X: y") -> bytes:
    return f"HTTP/1.1 {status} -\r\n{header}\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


class Pool:
    """A pool whose sockets return the queued responses. A queued function is called while its request waits."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.clock = ManualClock()
        self.queued: list[bytes | Callable[[], bytes]] = []
        self.sockets: list[Mock] = []
        self.module = Mock(create_connection=Mock(side_effect=self._connect))
        self.tls = Mock(wrap_socket=Mock(side_effect=lambda plain, **_: plain))
        monkeypatch.setattr(blocking_http, "socket", self.module)
        self.configure("http://api.test")

    def configure(self, url: str, user_agent: str = "me", **settings: str) -> None:
        config = ServerConfig(url, **settings)
        self.http = blocking_http.BlockingHttp(config, user_agent, lambda _: self.tls, self.clock)

    def get(self) -> bytes | None:
        return self.http.get(Credential(), "/a", "*/*", 7)

    def list_open(self) -> list[bool]:
        return [not each.close.called for each in self.sockets]

    def _connect(self, *_: object) -> Mock:
        self.sockets.append(Mock(makefile=self._respond))
        return self.sockets[-1]

    def _respond(self, *_: object) -> io.BytesIO:
        queued = self.queued.pop(0) if self.queued else response()
        return io.BytesIO(queued() if callable(queued) else queued)


@pytest.fixture
def pool(monkeypatch: pytest.MonkeyPatch) -> Pool:
    return Pool(monkeypatch)


@pytest.mark.parametrize(("given", "verified"), [("", "api.test"), ("other.test", "other.test")])
def test_a_connection_is_verified_undelayed_and_limited_in_time(pool: Pool, given: str, verified: str) -> None:
    pool.configure("https://api.test", server_name=given)
    assert pool.get() == b"{}"
    (connected,) = pool.sockets
    pool.module.create_connection.assert_called_once_with(("api.test", 443), 10)
    pool.tls.wrap_socket.assert_called_once_with(connected, server_hostname=verified)
    connected.setsockopt.assert_called_once_with(pool.module.IPPROTO_TCP, pool.module.TCP_NODELAY, 1)
    connected.settimeout.assert_called_once_with(7)


@pytest.mark.parametrize(
    "settings",
    [
        {"url": "http://äpi.test"},
        {"url": "http://ann@api.test"},
        {"url": "http://api.test", "user_agent": "a\r\nb"},
        {"url": "http://api.test", "proxy_url": "http://proxy.test"},
    ],
)
def test_anything_unusual_is_left_to_aiohttp(pool: Pool, settings: dict) -> None:
    pool.configure(**settings)
    assert (pool.get(), pool.sockets) == (None, [])


def test_a_connection_is_reused_for_less_than_fifteen_seconds_after_its_last_use(pool: Pool) -> None:
    for idle_s, are_open in [(0, [True]), (14.5, [True]), (14.5, [True]), (15, [False, True])]:
        pool.clock.time_s += idle_s
        assert (pool.get(), pool.list_open()) == (b"{}", are_open)
    pool.clock.time_s += 16
    assert (pool.get(), pool.list_open()) == (b"{}", [False, False, True])


def test_only_so_many_connections_stay_open(pool: Pool) -> None:
    pool.queued += [lambda: response(body=pool.get())] * 33
    assert pool.get() == b"{}"
    assert pool.list_open() == [False] * 2 + [True] * 32
    pool.http.close()
    assert (pool.get(), pool.list_open()) == (None, [False] * 34)


@pytest.mark.parametrize(
    ("queued", "body", "is_kept"),
    [
        (response(299), b"{}", True),
        (response(header="Connection: close"), b"{}", False),
        (response(408), None, False),
        (response()[:-1], None, False),
        (response(body=gzip.compress(b"{}", mtime=0)[:-1], header="Content-Encoding: gzip"), None, True),
        (
            response(body=gzip.compress(b"{}", mtime=0)[:10] + b"\xff" * 9, header="Content-Encoding: gzip"),
            None,
            True,
        ),
    ],
    ids=["success", "closing", "idle timeout", "cut off", "truncated gzip", "corrupt gzip"],
)
def test_a_broken_response_is_left_to_aiohttp(pool: Pool, queued: bytes, body: bytes | None, is_kept: bool) -> None:
    pool.queued.append(queued)
    assert (pool.get(), pool.list_open()) == (body, [is_kept])


@pytest.mark.parametrize("status", [407, 409])
def test_a_failure_keeps_its_connection_and_its_retry_delay(pool: Pool, status: int) -> None:
    pool.queued.append(response(status, header="Retry-After: 3"))
    with pytest.raises(ApiError) as caught:
        pool.get()
    assert (caught.value.code, caught.value.status["details"]) == (status, {"retryAfterSeconds": 3})
    assert pool.list_open() == [True]


def test_a_timeout_while_connecting_means_that_the_server_is_unreachable(pool: Pool) -> None:
    pool.module.create_connection.side_effect = TimeoutError
    with pytest.raises(RpcError, match="cannot connect to") as caught:
        pool.get()
    assert caught.value.code is Code.UNAVAILABLE


def test_a_request_that_ends_after_the_pool_was_closed_leaves_no_connection(pool: Pool) -> None:
    pool.module.socket.shutdown.side_effect = OSError
    pool.queued.append(lambda: pool.http.close() or response())
    assert (pool.get(), pool.list_open()) == (b"{}", [False])
    pool.module.socket.shutdown.assert_called_once_with(pool.sockets[0], pool.module.SHUT_RDWR)
