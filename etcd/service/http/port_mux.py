"""Serves gRPC and plain HTTP on the client port, distinguishing them by the first bytes of each connection.

Health probes, which often come every second, are handled directly. Requests under `/v3/` go to the gateway
(argosy.etcd.service.http.gateway), which is imported on first use.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Final

from argosy.tasks import background
from argosy.wire.http2.server import Http2Server
from argosy.wire.rpc import Methods

if TYPE_CHECKING:
    from argosy.etcd.service.http.gateway import Gateway

PREFACE: Final = b"PRI * HTTP/2.0"
SILENT_S: Final = 10.0
"""How long a client has to send the start of its first request."""
MAX_HEAD_BYTES: Final = 16 << 10
_REASONS: Final = {200: "OK", 404: "Not Found", 405: "Method Not Allowed", 503: "Service Unavailable"}

HttpAnswer = tuple[int, str, str]
"""An HTTP response: status, content type and body."""
Answerer = Callable[[str], Awaitable[HttpAnswer]]
"""A handler of GET requests, which is called with the path and the query string."""


class MuxServer(Http2Server):
    """Serves gRPC and HTTP on one port. `answerer` handles GET requests outside the API."""

    protocols = ("http/1.1", "h2")
    """The ALPN preference. gRPC clients offer only h2, so a client that offers both wants plain HTTP."""

    def __init__(self, methods: Methods, answerer: Answerer) -> None:
        super().__init__(methods)
        self._answerer = answerer
        self._gateway: Gateway | None = None

    def connection(self) -> asyncio.Protocol:
        return PortMux(super().connection(), self._answerer, self._http)

    async def stop(self, grace_s: float) -> None:
        await super().stop(grace_s)
        if self._gateway is not None:
            await self._gateway.stop()

    async def _http(self) -> asyncio.Protocol:
        if self._gateway is None:
            await asyncio.to_thread(_load)  # blocking for a third of a second could trigger elections
            from argosy.etcd.service.http.gateway import Gateway

            self._gateway = self._gateway or Gateway(self.methods, self._answerer)
        return self._gateway.connection()


def _load() -> None:
    import argosy.etcd.service.http.gateway  # noqa: F401


class PortMux(asyncio.Protocol):
    """Reads the first bytes of a new connection to decide whether it is gRPC or plain HTTP, and routes it
    accordingly.
    """

    def __init__(
        self, grpc: asyncio.Protocol, answerer: Answerer, http: Callable[[], Awaitable[asyncio.Protocol]]
    ) -> None:
        self._grpc = grpc
        self._answerer = answerer
        self._http = http
        self._data = b""
        self._transport: asyncio.Transport | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._answering: asyncio.Task[None] | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport  # type: ignore[assignment]  # uvloop's transports are of their own class
        self._timer = asyncio.get_running_loop().call_later(SILENT_S, transport.close)

    def connection_lost(self, error: Exception | None) -> None:
        self._stop_timer()
        if self._answering is not None:
            self._answering.cancel()

    def data_received(self, data: bytes) -> None:
        transport = self._transport
        self._data += data
        if transport is None or self._answering is not None:
            return
        if self._data[: len(PREFACE)] == PREFACE[: len(self._data)]:
            if len(self._data) >= len(PREFACE):
                self._hand_over(transport, self._grpc)
        elif b"\r\n\r\n" in self._data:
            transport.pause_reading()
            self._answering = background.spawn(self._respond(transport), "HTTP response")
        elif len(self._data) > MAX_HEAD_BYTES:
            transport.close()

    def _hand_over(self, transport: asyncio.Transport, to: asyncio.Protocol) -> None:
        self._stop_timer()
        transport.set_protocol(to)
        to.connection_made(transport)
        to.data_received(self._data)

    def _stop_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    async def _respond(self, transport: asyncio.Transport) -> None:
        method, _, rest = self._data.partition(b"\r\n")[0].decode("latin-1").partition(" ")
        target = rest.partition(" ")[0]
        if target.startswith("/v3/"):
            self._stop_timer()  # the time to import the gateway does not count against the client
            protocol = await self._http()
            self._answering = None
            transport.resume_reading()
            self._hand_over(transport, protocol)
            return
        if method in ("GET", "HEAD"):
            status, kind, body = await self._answerer(target)
        else:
            status, kind, body = 405, "text/plain; charset=utf-8", "Method Not Allowed\n"
        content = body.encode()
        head = (
            f"HTTP/1.1 {status} {_REASONS[status]}\r\nContent-Type: {kind}\r\n"
            f"Content-Length: {len(content)}\r\nConnection: close\r\n\r\n"
        )
        transport.write(head.encode() + (b"" if method == "HEAD" else content))
        transport.close()
