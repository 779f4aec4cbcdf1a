"""Serves REST over HTTP/2 by turning each stream into an aiohttp request, so that one handler serves both protocols.

With HTTP/2, Go clients use a single connection for all requests and watches, instead of making a TLS handshake
whenever no connection is idle. Upgrades (exec, attach, port-forward) stay on HTTP/1.1, which their clients select by
ALPN.

`AlpnProtocol` accepts every connection and passes it to the HTTP/1.1 server or to a `RestConnection`. For the latter,
`Edge` parses each request's headers into a `Head` and creates a `RestStream`, which runs the handler. aiohttp knows
only HTTP/1.1, so it sees `StreamLink` as the connection, `StreamTransport` as the transport and `ResponseWriter` as
the writer. All three end with their stream while the connection stays open.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import lru_cache
from itertools import starmap
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeGuard, cast

from aiohttp import EMPTY_PAYLOAD, HttpVersion11, StreamReader, web
from aiohttp.abc import AbstractStreamWriter
from aiohttp.helpers import rfc822_formatted_time
from aiohttp.http import SERVER_SOFTWARE, RawRequestMessage
from multidict import CIMultiDict, CIMultiDictProxy
from yarl import URL

from argosy import logs
from argosy.wire.http2 import frames
from argosy.wire.http2.connection import Connection
from argosy.wire.http2.connection_owner import ConnectionOwner
from argosy.wire.http2.exchange import UNREAD_S, Exchange
from argosy.wire.http2.headers import Field, Fields, literal, refusal

if TYPE_CHECKING:
    from argosy.control_plane.apiserver.edges.rest.connections import Server


class Brief(NamedTuple):
    """A complete, already encoded response that bypasses aiohttp."""

    status: int
    fields: bytes
    """The encoded header block, without Content-Length and Date."""
    body: bytes


Answer = web.StreamResponse | Brief
Handler = Callable[[web.BaseRequest], Awaitable[Answer]]

WINDOW_BYTES: Final = 256 << 10
"""A stream's receive window. The client gets only the initial window until the handler starts to read the body."""
CONNECTION_HEADERS: Final = frozenset(
    (b"connection", b"keep-alive", b"proxy-connection", b"transfer-encoding", b"upgrade")
)
"""Connection-specific headers, which HTTP/2 forbids (RFC 9113, 8.2.2)."""
LINGER_S: Final = 0.25
MOST_STREAMS: Final = 100
"""The limit on concurrent streams per connection, as upstream. Go clients open another connection beyond it."""
MOST_HEADERS: Final = 128
_CONTINUE: Final = literal(b":status", b"100")
_MISPLACED: Final = refusal(400, "pseudo-headers must come first and must not be repeated")
_NOWHERE: Final = refusal(400, "the request has no valid :method or :path")

log = logs.get("apiserver.edges.rest.http2")


@dataclass(frozen=True)
class Head:
    """A request's parsed headers. They are immutable and reusable, since clients send the same ones repeatedly."""

    message: RawRequestMessage
    expects: bool
    """True if the client waits for "100 Continue" before it sends the body."""


@dataclass(frozen=True)
class Common:
    """A request's headers without the path. Most requests of one client share them."""

    method: str
    headers: CIMultiDictProxy[str]
    raw: tuple[Field, ...]
    expects: bool


@lru_cache(256)
def _common(fields: tuple[Field, ...]) -> Common | bytes:
    """Parse a request's headers other than `:path`. Return an encoded error response if they are invalid."""
    pseudo: dict[bytes, bytes] = {}
    headers: CIMultiDict[str] = CIMultiDict()
    raw: list[Field] = []
    cookies: list[str] = []
    for name, value in fields:
        if name.startswith(b":"):
            if name in pseudo or raw:
                return _MISPLACED
            pseudo[name] = value
            continue
        if name in CONNECTION_HEADERS or name != name.lower():
            return refusal(400, "a header is not allowed in HTTP/2")
        raw.append((name, value))
        text = value.decode("utf-8", "surrogateescape")
        if name == b"cookie":
            cookies.append(text)
        else:
            headers.add(name.decode("latin-1"), text)
    if not pseudo.get(b":method"):
        return _NOWHERE
    if len(raw) > MOST_HEADERS:
        return refusal(431, "too many headers")
    if cookies:
        headers["Cookie"] = "; ".join(cookies)
    if b":authority" in pseudo:
        headers["Host"] = pseudo[b":authority"].decode("latin-1")
    expects = headers.get("Expect", "").lower() == "100-continue"
    if expects:
        del headers["Expect"]
    return Common(pseudo[b":method"].decode("latin-1"), CIMultiDictProxy(headers), tuple(raw), expects)


class RestConnection(Connection):
    def __init__(self, edge: Edge) -> None:
        super().__init__(edge)
        self.making = asyncio.Lock()
        """Held while a chunk of a large response is produced, so that streams take turns. See `ResponseWriter.feed`.
        """


class Edge(ConnectionOwner):
    """Owns the HTTP/2 connections of the REST port and creates a stream object for each request."""

    most_streams = MOST_STREAMS
    slowness_s = UNREAD_S

    def __init__(self, handle: Handler) -> None:
        super().__init__()
        self.handle = handle

    def read(self, fields: Fields) -> Head | bytes:
        """Parse a request's headers. Return an encoded error response if they are not a valid request."""
        others: list[Field] = []
        path: bytes | None = None
        for field in fields:
            if field[0] != b":path":
                others.append(field)
            elif path is None and (not others or others[-1][0][:1] == b":"):
                path = field[1]
            else:
                return _MISPLACED
        common = _common(tuple(others))
        if isinstance(common, bytes):
            return common
        target = (path or b"").decode("utf-8", "surrogateescape")
        if not target.startswith("/") or not target.isprintable() or " " in target:
            return _NOWHERE
        name, _, query = target.partition("?")
        url = URL.build(path=name, query_string=query.partition("#")[0], encoded=True)
        method, headers, raw = common.method, common.headers, common.raw
        message = RawRequestMessage(method, target, HttpVersion11, headers, raw, False, None, False, False, url)
        return Head(message, common.expects)

    def accept(self, connection: Connection, stream_id: int, head: Head | bytes) -> Exchange | bytes:
        assert isinstance(connection, RestConnection)
        return head if isinstance(head, bytes) else RestStream(connection, stream_id, head, self.handle)


class RestStream(Exchange):
    """One HTTP/2 request: receives the body, runs the handler in a task and sends the response."""

    __slots__ = ("_body", "_handle", "_head", "_link", "_task", "connection")

    def __init__(self, connection: RestConnection, stream_id: int, head: Head, handle: Handler) -> None:
        super().__init__(connection, stream_id)
        self.connection = connection
        self._head = head
        self._handle = handle
        self._link = StreamLink(self, connection)
        self._body: StreamReader = EMPTY_PAYLOAD
        self._task: asyncio.Task[None] | None = None

    @property
    def is_over(self) -> bool:
        return self._answered

    def start(self, ended: bool) -> None:
        loop = self._connection.loop
        self._ended = ended
        if not ended:
            self._body = StreamReader(cast("Any", self._link), frames.DEFAULT_WINDOW_BYTES, loop=loop)
            if self._head.expects:
                self._connection.write(frames.frame(frames.HEADERS, frames.END_HEADERS, self.id, _CONTINUE))
        self._connection.tasks += 1
        self._task = loop.create_task(self._run())
        self._task.add_done_callback(self._done)

    def take(self, data: bytes, end: bool) -> None:
        if data:
            self._body.feed_data(data)
        if end:
            self._body.feed_eof()
        else:
            self.credit()

    def credit(self) -> None:
        if self._ended or self._answered or self._link.is_held:
            return
        if self.receive_window < WINDOW_BYTES // 2:
            size, self.receive_window = WINDOW_BYTES - self.receive_window, WINDOW_BYTES
            self._connection.write(frames.window_update(self.id, size))

    def drop(self) -> None:
        self._answered = True
        self._pending.clear()
        self.wake()
        if not self._ended and self._body is not EMPTY_PAYLOAD:
            self._body.set_exception(ConnectionResetError("the client disconnected"))
        self.stop()

    def stop(self) -> None:
        if self._task is not None:
            self._task.cancel()

    def check_late(self, now_s: float) -> None:
        if self.is_unread(now_s) and not self._link.is_lasting:
            log.info(
                "resetting a stream whose client stopped reading the response",
                path=self._head.message.path,
                peer=self._connection.peer,
            )
            self.cut()

    def refuse_more(self) -> None:
        """Tell the client to stop sending, after a delay: curl discards a response that arrives with the reset."""
        self._connection.loop.call_later(LINGER_S, super().refuse_more)

    async def _run(self) -> None:
        request = web.BaseRequest(
            self._head.message,
            self._body,
            cast("Any", self._link),
            ResponseWriter(self),
            cast("asyncio.Task[None]", self._task),
            self._connection.loop,
        )
        response = await self._handle(request)
        if self._answered:
            return
        if isinstance(response, Brief):
            self._reply(response.fields, response.body)
        elif _is_whole(response) and request.method != "HEAD" and not self._connection.paused:
            response.headers.popall("Content-Length", None)
            response.headers.popall("Date", None)
            response.headers.setdefault("Content-Type", "application/octet-stream")
            response.headers.setdefault("Server", SERVER_SOFTWARE)
            self._reply(fields_of(response.status, response.headers), cast("bytes", response.body))
        else:
            await response.prepare(request)
            await response.write_eof()
        if not self._answered:
            await self.sent()

    def _reply(self, fields: bytes, body: bytes) -> None:
        """Send a complete response as aiohttp would, in a single write if the client's windows allow it."""
        connection = self._connection
        fields += _field("Date", rfc822_formatted_time()) + literal(b"content-length", b"%d" % len(body))
        head = frames.header_block(self.id, 0, fields, connection.max_frame_bytes)
        if len(body) <= min(connection.max_frame_bytes, connection.window, self.window):
            connection.window -= len(body)
            connection.write(head + frames.frame(frames.DATA, frames.END_STREAM, self.id, body))
            self.finish()
        else:
            connection.write(head)
            self.queue(body)
            self.end(frames.frame(frames.DATA, frames.END_STREAM, self.id))

    def _done(self, task: asyncio.Task[None]) -> None:
        self._connection.task_done()
        if (
            not task.cancelled()
            and (error := task.exception()) is not None
            and not isinstance(error, ConnectionError)
        ):
            log.error("failed to send a response", path=self._head.message.path, error=repr(error))
        self.cut()
        # Break the reference cycle, so that memory is freed now and reused by the next request while still cached.
        del self._link, self._body


def _is_whole(response: web.StreamResponse) -> TypeGuard[web.Response]:
    """Return whether the response is still unsent and has a complete body that needs no further encoding."""
    return (
        type(response) is web.Response
        and not response.prepared
        and type(response.body) is bytes
        and not response.compression
        and response.status not in (204, 304)
    )


def fields_of(status: int, headers: CIMultiDict[str]) -> bytes:
    """Return the encoded header block of a response."""
    return _status(status) + b"".join(starmap(_field, headers.items()))


@lru_cache(64)
def _status(status: int) -> bytes:
    return literal(b":status", b"%d" % status)


@lru_cache(1024)
def _field(name: str, value: str) -> bytes:
    """Encode one header, or return nothing if HTTP/2 forbids it. Cached, since most responses share their headers."""
    lower = name.lower().encode("latin-1")
    return b"" if lower in CONNECTION_HEADERS else literal(lower, value.encode("utf-8", "surrogateescape"))


class ResponseWriter(AbstractStreamWriter):
    """The writer through which an aiohttp response writes to an HTTP/2 stream."""

    def __init__(self, stream: RestStream) -> None:
        self._stream = stream
        self.buffer_size = self.output_size = 0
        self.length = None

    async def write_headers(self, status_line: str, headers: CIMultiDict[str]) -> None:
        block = fields_of(int(status_line.split(" ", 2)[1]), headers)
        stream = self._stream
        if stream.is_over:
            raise ConnectionResetError("the client disconnected")
        connection = stream.connection
        connection.write(frames.header_block(stream.id, 0, block, connection.max_frame_bytes))

    async def write(self, chunk: bytes | bytearray | memoryview) -> None:
        """Send a chunk and wait until it is sent, so that a watcher that does not read blocks only its own watch."""
        if self._stream.is_over:
            raise ConnectionResetError("the client disconnected")
        if chunk:
            self.output_size += len(chunk)
            self._stream.queue(bytes(chunk))
            await self._stream.sent()

    async def feed(self, make: Callable[[int], Awaitable[bytes]]) -> None:
        """Wait for room in the client's window, call `make` with the available size and send the result.

        Only one stream of a connection calls `make` at a time, because all streams share the connection's window.
        """
        stream = self._stream
        size = 0
        while not size:
            await stream.room()
            async with stream.connection.making:
                if stream.is_over:
                    raise ConnectionResetError("the client disconnected")
                size = stream.room_bytes
                if size:
                    chunk = await make(size)
                    self.output_size += len(chunk)
                    stream.queue(chunk)
        await stream.sent()

    async def write_eof(self, chunk: bytes = b"") -> None:
        stream = self._stream
        if stream.is_over:
            return
        if chunk:
            self.output_size += len(chunk)
            stream.queue(chunk)
        stream.end(frames.frame(frames.DATA, frames.END_STREAM, stream.id))
        await stream.sent()

    async def drain(self) -> None:
        await self._stream.sent()

    def enable_chunking(self) -> None:
        """Do nothing: HTTP/2 frames carry their own length."""

    def enable_compression(self, encoding: str = "deflate", strategy: int | None = None) -> None:
        raise NotImplementedError("compress the body before writing it")


class StreamLink:
    """Presents one HTTP/2 stream as the connection object that aiohttp and the handlers expect."""

    __slots__ = ("_connection", "_reading_paused", "_stream", "is_lasting", "transport")

    def __init__(self, stream: RestStream, connection: Connection) -> None:
        self._stream = stream
        self._connection = connection
        self._reading_paused = True
        """Checked by aiohttp's StreamReader. It starts as True, so that the first read of the body opens the window.
        """
        self.transport = StreamTransport(stream, connection)
        self.is_lasting = False
        """True during a long-running response. See `connections.Connection.is_lasting`."""

    @property
    def is_held(self) -> bool:
        return self._reading_paused

    @property
    def connected(self) -> bool:
        return not self._stream.is_over

    @property
    def room_bytes(self) -> int:
        return self._stream.room_bytes

    ssl_context = True
    sockname = None

    @property
    def peername(self) -> tuple[str, int] | None:
        return cast("tuple[str, int] | None", self._connection.peername)

    def pause_reading(self) -> None:
        self._reading_paused = True

    def resume_reading(self, resume_parser: bool = True) -> None:
        self._reading_paused = False
        self._stream.credit()


class StreamTransport(asyncio.Transport):
    """An asyncio transport for one HTTP/2 stream. Closing it ends the stream, not the connection."""

    __slots__ = ("_connection", "_stream")

    def __init__(self, stream: RestStream, connection: Connection) -> None:
        self._stream = stream
        self._connection = connection

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        found = self._connection.transport_info(name)
        return default if found is None else found

    def is_closing(self) -> bool:
        return self._stream.is_over

    def abort(self) -> None:
        self._stream.cut()

    def close(self) -> None:
        self._stream.cut()


class AlpnProtocol(asyncio.Protocol):
    """Passes a new TLS connection to the HTTP/2 or HTTP/1.1 implementation, as negotiated by ALPN."""

    def __init__(self, server: Server, edge: Edge) -> None:
        self._server = server
        self._edge = edge

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        session = transport.get_extra_info("ssl_object")
        agreed = session.selected_alpn_protocol() if session is not None else None
        protocol: asyncio.BaseProtocol = RestConnection(self._edge) if agreed == "h2" else self._server()
        transport.set_protocol(protocol)
        protocol.connection_made(transport)
