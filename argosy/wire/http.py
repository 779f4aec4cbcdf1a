"""The HTTP client seam for probes, hooks, webhooks and adapters, with a real and an in-memory implementation.

The real client is about 100 lines of HTTP/1.1 over asyncio streams, with one connection per request. It avoids
aiohttp, whose import would cost every kubelet 15 MB and a third of a second. It is meant for simple requests to
nearby servers, and has no compression, redirects or HTTP/2. argosy/wire/http_pool.py adds persistent connections.
"""

from __future__ import annotations

import asyncio
import os
import re
import ssl
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol
from urllib.parse import urlsplit

from argosy.wire.renewed_tls import ReloadingTlsContext

MAX_HEADER_BYTES = 64 << 10
MAX_BODY_BYTES = 4 << 20
CHUNK_BYTES = 64 << 10
_STATUS_LINE = re.compile(r"HTTP/\d\.\d +(\d{3})(?: |$)", re.ASCII)


class HttpError(Exception):
    """A request got no response: the connection was refused, reset or timed out, or did not speak HTTP."""

    in_body = False
    """Whether the response's headers had arrived, so that only its body is incomplete."""


class DialError(HttpError):
    """No connection could be made, so the request was not sent."""


class UntrustedCertificate(HttpError):
    """The server's certificate failed verification, so the request was not sent."""

    def __init__(self, message: str, verification: ssl.SSLCertVerificationError) -> None:
        super().__init__(message)
        self.verification = verification


class HttpTimeout(HttpError):
    """No response arrived in time."""


@dataclass(frozen=True)
class Request:
    """An outgoing HTTP request: its method, URL, headers and body."""

    method: str
    url: str
    """An http:// or https:// URL whose host is an IP address or a resolvable name."""
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes = b""
    repeated_headers: Sequence[tuple[str, str]] = ()
    """Further values of `headers`. `StreamHttpClient` sends each on its own line."""


@dataclass(frozen=True)
class Response:
    """A received HTTP response: its status code, headers and body."""

    status: int
    headers: Mapping[str, str]
    """The headers by lower-case name. A repeated header keeps its last value."""
    body: bytes


BodySink = Callable[[bytes], None]


class HttpClient(Protocol):
    """The interface for sending HTTP requests, which has real and in-memory implementations."""

    async def send(
        self,
        request: Request,
        *,
        timeout_s: float,
        tls: ssl.SSLContext | None = None,
        max_body_bytes: int = MAX_BODY_BYTES,
        server_name: str = "",
        into: BodySink | None = None,
    ) -> Response:
        """Send a request and return the response, its body cut at `max_body_bytes`. Raises HttpError on failure.

        With `into`, the body is streamed to that function instead, without a limit; it may raise ValueError to abort.
        `tls` applies to https, and None trusts any certificate, as probes must. `server_name` is the name expected in
        the certificate, if that is not the URL's host.
        """


def verifying_tls_context(ca: str = "") -> ReloadingTlsContext:
    """Return a TLS context that verifies servers against the PEM bundle `ca`, or else the system's CAs.

    It follows Go's rules, which webhook authors know: any certificate in the bundle is trusted, even if it is not a
    CA, and the name must be a subject alternative name. Raises ssl.SSLError if the bundle has no certificate.
    """
    context = ReloadingTlsContext(ssl.PROTOCOL_TLS_CLIENT)
    context.hostname_checks_common_name = False
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    if ca:
        context.load_verify_locations(cadata=ca)
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    else:
        context.load_default_certs()
    context.set_alpn_protocols(["http/1.1"])
    return context


@dataclass(frozen=True)
class Url:
    """The parts of a parsed URL."""

    host: str
    port: int
    is_tls: bool
    path: str
    """The path, including the query string."""
    netloc: str
    """The value for the Host header."""


def parse_url(url: str) -> Url:
    """Parse a URL. Raises ValueError unless it is an http:// or https:// URL with a host."""
    parts = urlsplit(url)
    if parts.scheme not in ("http", "https") or not parts.hostname:
        raise ValueError("only http:// and https:// URLs with a host are supported")
    is_tls = parts.scheme == "https"
    path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    return Url(parts.hostname, parts.port or (443 if is_tls else 80), is_tls, path, parts.netloc)


def insecure_tls_context() -> ReloadingTlsContext:
    """Return a TLS context that does not verify the server, because probes do not know a pod's CA."""
    context = ReloadingTlsContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


class StreamHttpClient:
    """The real `HttpClient`, which opens one connection per request."""

    def __init__(self) -> None:
        self._insecure: ssl.SSLContext | None = None

    async def send(
        self,
        request: Request,
        *,
        timeout_s: float,
        tls: ssl.SSLContext | None = None,
        max_body_bytes: int = MAX_BODY_BYTES,
        server_name: str = "",
        into: BodySink | None = None,
    ) -> Response:
        """Send an HTTP request on a new connection and return the response. Raises HttpError on failure.

        The body is cut at `max_body_bytes`, or streamed to the function `into` if that is given.
        """
        body = _Body(max_body_bytes, into)
        failure: HttpError
        try:
            async with asyncio.timeout(timeout_s):
                return await self._exchange(request, tls, body, server_name)
        except TimeoutError:
            failure = HttpTimeout(f"{request.url}: no response within {timeout_s:g} s")
        except asyncio.IncompleteReadError:
            failure = HttpError(f"{request.url}: unexpected EOF")
        except ssl.SSLCertVerificationError as error:
            failure = UntrustedCertificate(f"{request.url}: {describe_connection_error(error)}", error)
        except (OSError, ssl.SSLError, asyncio.LimitOverrunError, ValueError) as error:
            failure = HttpError(f"{request.url}: {describe_connection_error(error)}")
        failure.in_body = body.has_begun
        raise failure

    async def _exchange(
        self, request: Request, tls: ssl.SSLContext | None, body: _Body, server_name: str
    ) -> Response:
        url = parse_url(request.url)
        context = (tls or self._insecure_context()) if url.is_tls else None
        head = _encode_headers(request, url.path, url.netloc)
        name = (server_name or None) if context is not None else None
        reader, writer = await asyncio.open_connection(
            url.host, url.port, ssl=context, server_hostname=name, limit=MAX_HEADER_BYTES
        )
        try:
            writer.write(head + request.body)
            await writer.drain()
            return await _read(reader, request.method, body)
        finally:
            writer.transport.abort()

    def _insecure_context(self) -> ssl.SSLContext:
        if self._insecure is None:
            self._insecure = insecure_tls_context()
        return self._insecure


def describe_connection_error(error: BaseException) -> str:
    """Describe a connection error in a few words."""
    if (
        isinstance(error, OSError)
        and error.errno is not None
        and error.errno > 0
        and not isinstance(error, ssl.SSLError)
    ):
        return os.strerror(error.errno).lower()
    if isinstance(error, OSError) and error.strerror:
        return error.strerror.lower()
    return str(error) or type(error).__name__


def _encode_headers(request: Request, target: str, host: str) -> bytes:
    """Encode the request as Go does, with names such as `User-Agent`, since hand-written servers match their case."""
    headers = {"host": host, **{name.lower(): value for name, value in request.headers.items()}}
    headers["host"] = headers["host"] or host
    headers["connection"] = "close"
    headers.setdefault("accept", "*/*")
    if request.body or request.method in ("POST", "PUT", "PATCH"):
        headers["content-length"] = str(len(request.body))
    lines = [f"{request.method} {target} HTTP/1.1"]
    for name, value in (*headers.items(), *request.repeated_headers):
        if value or name not in ("accept", "user-agent"):  # An empty value removes these two.
            lines.append(f"{'-'.join(map(str.capitalize, name.split('-')))}: {value}")
    if any("\r" in line or "\n" in line for line in lines):
        raise ValueError("the request line or a header contains a line break")
    return ("\r\n".join(lines) + "\r\n\r\n").encode("latin-1")


class _Body:
    """Receives a response body, and either buffers it up to a limit or streams it to a sink."""

    def __init__(self, max_bytes: int, into: BodySink | None) -> None:
        self.buffer = bytearray()
        self.has_begun = False
        self._max_bytes = max_bytes
        self._into = into

    @property
    def remaining_bytes(self) -> int:
        """The number of bytes that can still be accepted."""
        return CHUNK_BYTES if self._into is not None else self._max_bytes - len(self.buffer)

    def add(self, part: bytes) -> None:
        if self._into is not None:
            self._into(part)
        else:
            self.buffer += part

    async def copy(self, reader: asyncio.StreamReader, size: int) -> None:
        """Read `size` bytes, or as many as the limit allows. Raises IncompleteReadError on an early EOF."""
        while size > 0 and self.remaining_bytes > 0:
            part = await reader.readexactly(min(size, self.remaining_bytes, CHUNK_BYTES))
            self.add(part)
            size -= len(part)


async def _read_head(reader: asyncio.StreamReader) -> tuple[int, dict[str, str]]:
    """Read a response's status and headers. As in Go, a line may end in CRLF or in a bare LF."""
    first = await reader.readline()
    if not first:
        raise ValueError("EOF")
    text = first.decode("latin-1").rstrip("\r\n")
    if not (status := _STATUS_LINE.match(text)):
        raise ValueError(f"malformed HTTP response {text[:80]!r}")
    headers: dict[str, str] = {}
    name, size = "", len(first)
    while line := (await reader.readuntil(b"\n")).decode("latin-1").rstrip("\r\n"):
        size += len(line)
        if size > MAX_HEADER_BYTES:
            raise ValueError(f"the response's headers are larger than {MAX_HEADER_BYTES} bytes")
        if name and line[0] in " \t":
            headers[name] += f" {line.strip()}"
            continue
        name, colon, value = line.partition(":")
        if not colon:
            raise ValueError(f"malformed MIME header line: {line[:80]!r}")
        name = name.strip().lower()
        headers[name] = value.strip()
    return int(status[1]), headers


async def _read(reader: asyncio.StreamReader, method: str, body: _Body) -> Response:
    status, headers = await _read_head(reader)
    while status < 200 and status != 101:
        status, headers = await _read_head(reader)
    body.has_begun = True
    if method == "HEAD" or status in (101, 204, 304):
        return Response(status, headers, b"")
    if headers.get("transfer-encoding", "").lower().endswith("chunked"):
        await _read_chunks(reader, body)
    elif "content-length" in headers:
        await body.copy(reader, int(headers["content-length"]))
    else:
        while body.remaining_bytes > 0 and (part := await reader.read(min(CHUNK_BYTES, body.remaining_bytes))):
            body.add(part)
    return Response(status, headers, bytes(body.buffer))


async def _read_chunks(reader: asyncio.StreamReader, body: _Body) -> None:
    while body.remaining_bytes > 0:
        size = int((await reader.readuntil(b"\r\n")).split(b";")[0].strip(), 16)
        if size == 0:
            return
        await body.copy(reader, size)
        if body.remaining_bytes > 0:
            await reader.readexactly(2)


Handler = Callable[[Request], Awaitable[Response]]


class MemoryHttpClient:
    """An in-memory `HttpClient` whose servers are handlers registered under `host:port`."""

    def __init__(self) -> None:
        self._handlers: dict[str, Handler] = {}

    def serve(self, address: str, handler: Handler) -> None:
        """Register `handler` to answer the requests that this client sends to `address` (`host:port`)."""
        self._handlers[address] = handler

    def remove_handler(self, address: str) -> None:
        """Unregister the handler at `host:port`, so that requests to it fail with "connection refused"."""
        self._handlers.pop(address, None)

    async def send(
        self,
        request: Request,
        *,
        timeout_s: float,
        tls: ssl.SSLContext | None = None,
        max_body_bytes: int = MAX_BODY_BYTES,
        server_name: str = "",
        into: BodySink | None = None,
    ) -> Response:
        """Pass a request to the handler registered for its host and port, and return the response.

        Raises DialError if there is no handler, and HttpTimeout if it does not answer in time.
        """
        parts = urlsplit(request.url)
        port = parts.port or (443 if parts.scheme == "https" else 80)
        handler = self._handlers.get(f"{parts.hostname}:{port}")
        if handler is None:
            raise DialError(f"{request.url}: connection refused")
        try:
            async with asyncio.timeout(timeout_s):
                response = await handler(request)
        except TimeoutError:
            raise HttpTimeout(f"{request.url}: no response within {timeout_s:g} s") from None
        if into is None:
            return Response(response.status, response.headers, response.body[:max_body_bytes])
        try:
            for start in range(0, len(response.body), CHUNK_BYTES):
                into(response.body[start : start + CHUNK_BYTES])
        except ValueError as error:
            raise HttpError(f"{request.url}: {error}") from None
        return Response(response.status, response.headers, b"")
