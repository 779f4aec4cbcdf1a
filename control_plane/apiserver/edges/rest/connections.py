"""Handles misbehaving HTTP/1.1 clients: invalid HTTP, silence, unread responses and unwanted request bodies.

The behaviour follows Go's `net/http/server.go`, which upstream uses.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from typing import Any, Final

from aiohttp import web
from aiohttp.http_exceptions import LineTooLong

from argosy import logs
from argosy.control_plane.apiserver.edges.streaming.routes import Handover
from argosy.wire.http2.exchange import UNREAD_S
from argosy.wire.tcp_acknowledged import acknowledged_bytes

FIRST_HEAD_S: Final = 32.0
"""The time a client has to send the headers of its first request (upstream's `ReadHeaderTimeout`)."""
UNWANTED_BYTES: Final = 256 << 10
"""How much of an unwanted body is read and discarded, since some clients read only after they finish sending."""
LINGER_S: Final = 0.5
"""The time a client that is still sending has to read the response before its connection is closed."""
UNREAD_CHECK_S: Final = 5.0
log = logs.get("apiserver.edges.rest.connections")


class Server(web.Server):
    """An aiohttp server that uses this module's `Connection` class."""

    def __init__(
        self,
        handler: Callable[[web.BaseRequest], Awaitable[web.StreamResponse]],
        *,
        handler_cancellation: bool = False,
        **connection_options: Any,
    ) -> None:
        super().__init__(handler, handler_cancellation=handler_cancellation)
        self._connection_options = connection_options

    def __call__(self) -> web.RequestHandler:
        return Connection(self, loop=asyncio.get_running_loop(), **self._connection_options)


FULL: Final[set[Connection]] = set()
"""The connections whose write buffers are currently full."""


class Connection(web.RequestHandler):
    is_lasting = False
    """True during a long-running response, such as a watch or a log, which the client may read arbitrarily slowly."""
    _silence: asyncio.TimerHandle | None = None
    _unread: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._silence = asyncio.get_running_loop().call_later(FIRST_HEAD_S, self.force_close)

    def connection_lost(self, exc: BaseException | None) -> None:
        self.asks()
        self._is_read()
        super().connection_lost(exc)

    def pause_writing(self) -> None:
        super().pause_writing()
        self._is_read()
        FULL.add(self)
        self._check_unread(0, asyncio.get_running_loop().time())

    def resume_writing(self) -> None:
        self._is_read()
        super().resume_writing()

    def _is_read(self) -> None:
        FULL.discard(self)
        if self._unread is not None:
            self._unread.cancel()
            self._unread = None

    def _check_unread(self, before: int, from_s: float) -> None:
        """Abort the connection if the client has read nothing for `UNREAD_S`. Repeats while the buffer is full."""
        loop, taken = asyncio.get_running_loop(), acknowledged_bytes(self.transport)
        if taken > before or self.is_lasting:
            from_s = loop.time()
        if loop.time() - from_s < UNREAD_S:
            self._unread = loop.call_later(UNREAD_CHECK_S, self._check_unread, taken, from_s)
        elif self.transport is not None:
            log.info(
                "closing a connection whose client stopped reading the response",
                peer=str(self.transport.get_extra_info("peername")),
            )
            self.transport.abort()

    def asks(self) -> None:
        """Record that a request has arrived: cancel the first-request timeout and clear `is_lasting`."""
        self.is_lasting = False
        if self._silence is not None:
            self._silence.cancel()
            self._silence = None

    def handle_error(
        self,
        request: web.BaseRequest,
        status: int = 500,
        exc: BaseException | None = None,
        message: str | None = None,
    ) -> web.StreamResponse:
        """Respond to input that is not valid HTTP. `Rest.handle` deals with all other errors."""
        self.asks()
        log.debug("received an invalid HTTP request", peer=request.remote, reason=str(exc or message)[:200])
        text = "431 Request Header Fields Too Large" if isinstance(exc, LineTooLong) else "400 Bad Request"
        response = web.Response(status=int(text[:3]), text=text)
        response.force_close()
        return response


def lasts(http: web.BaseRequest) -> None:
    """Mark the request as long-running, so that its response is not aborted when the client stops reading."""
    protocol: Any = http.protocol
    protocol.is_lasting = True


def is_gone(http: web.BaseRequest) -> bool:
    """Return whether the client has disconnected."""
    return http.transport is None or http.transport.is_closing()


def nothing() -> web.Response:
    """Return a placeholder response for a handler whose client has disconnected."""
    response = web.Response()
    response.force_close()
    return response


async def dismiss(http: web.BaseRequest, response: web.StreamResponse) -> None:
    """Send the response to a request whose body was not fully read.

    A short remainder is discarded. Otherwise the connection is closed after the client has had time to read the
    response.
    """
    if isinstance(response, Handover):
        return
    length = http.content_length
    if length is None or length > UNWANTED_BYTES or "Expect" in http.headers:
        response.force_close()
    with contextlib.suppress(ConnectionError, TimeoutError, web.RequestPayloadError):
        await response.prepare(http)
        await response.write_eof()
        async with asyncio.timeout(LINGER_S):
            unwanted = 0
            async for chunk in http.content.iter_any():
                unwanted += len(chunk)
                if unwanted > UNWANTED_BYTES:
                    # Stop reading until the timeout, so that TCP flow control stops the client from sending.
                    await asyncio.Event().wait()
