"""A client's HTTP connection where it is not as it should be: no HTTP, no request, or a body that nobody wants.

Rules: Go's `net/http/server.go`, which upstream serves by.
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
"""How long a client may take over the head of its first request (upstream's `ReadHeaderTimeout`)."""
UNWANTED_BYTES: Final = 256 << 10
"""So much of a body that nobody wants is read all the same, for clients that hear only once they have spoken."""
LINGER_S: Final = 0.5
"""The time that a client has for hearing the answer, before the connection ends with what it still sends."""
UNREAD_CHECK_S: Final = 5.0
log = logs.get("apiserver.edges.rest.connections")


class Server(web.Server):
    """aiohttp's, with connections of our own."""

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
"""Those that take no more for now."""


class Connection(web.RequestHandler):
    is_lasting = False
    """The answer takes as long as its client likes: a watch, a log."""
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
        """As long as the transport is full: a client that has taken nothing for a minute gets no more."""
        loop, taken = asyncio.get_running_loop(), acknowledged_bytes(self.transport)
        if taken > before or self.is_lasting:
            from_s = loop.time()
        if loop.time() - from_s < UNREAD_S:
            self._unread = loop.call_later(UNREAD_CHECK_S, self._check_unread, taken, from_s)
        elif self.transport is not None:
            log.info("an answer that nobody reads is cut", peer=str(self.transport.get_extra_info("peername")))
            self.transport.abort()

    def asks(self) -> None:
        """There is a request: from now on the limits are those of requests."""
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
        """What is no HTTP; all else is answered by `Rest.handle`."""
        self.asks()
        log.debug("a client sent no valid HTTP", peer=request.remote, reason=str(exc or message)[:200])
        text = "431 Request Header Fields Too Large" if isinstance(exc, LineTooLong) else "400 Bad Request"
        response = web.Response(status=int(text[:3]), text=text)
        response.force_close()
        return response


def lasts(http: web.BaseRequest) -> None:
    """The answer may take long, however little of it the client takes."""
    protocol: Any = http.protocol
    protocol.is_lasting = True


def is_gone(http: web.BaseRequest) -> bool:
    """Whether nobody waits for the answer any more."""
    return http.transport is None or http.transport.is_closing()


def nothing() -> web.Response:
    """What a handler returns when the client is gone."""
    response = web.Response()
    response.force_close()
    return response


async def dismiss(http: web.BaseRequest, response: web.StreamResponse) -> None:
    """Answer a request whose body was not read to its end. The rest is dropped when it is short; else the connection
    is closed, once the client could hear why."""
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
                    # Not read, it soon stops the client from sending.
                    await asyncio.Event().wait()
