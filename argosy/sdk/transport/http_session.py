"""Sends HTTP requests and opens WebSockets to an API server with aiohttp. Only this module of the SDK imports it.

Failures take the same form as over gRPC: ApiError for a response, and RpcError when there was none.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
import socket
import ssl
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from typing import Any, Final
from urllib.parse import quote

import aiohttp
from yarl import URL

from argosy.base.errors import describe_error
from argosy.objects import errors
from argosy.sdk.config.credentials import Credential
from argosy.sdk.config.server import Impersonation, ServerConfig
from argosy.sdk.raw_response import status_error_of
from argosy.sdk.transport.tls import verification_error
from argosy.wire.http import describe_connection_error
from argosy.wire.loopback import is_loopback
from argosy.wire.rpc import MAX_MESSAGE_BYTES, Code, RpcError

Headers = Sequence[tuple[str, str]]

CONNECT_TIMEOUT_S: Final = 10.0
MAX_CONCURRENT_REQUESTS: Final = 100
"""Each request in flight needs a connection of its own. Watches and other streams do not count."""
MAX_ERROR_BYTES: Final = 1 << 20
READ_BUFFER_BYTES: Final = 1 << 20
_KEEPALIVE_OPTIONS: Final = {"TCP_KEEPIDLE": 10, "TCP_KEEPALIVE": 10, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 3}
"""Without probes, a watch on a server that has vanished would wait forever. Each system has some of these options."""
_WARNING: Final = re.compile(r'299 \S+ "((?:[^"\\]|\\.)*)"')
_FAILURES: Final = (aiohttp.ClientError, OSError)


class WebSocketPipe:
    """A WebSocket whose binary messages are read and written one at a time. It is a `streaming.pipe.Pipe`."""

    def __init__(self, websocket: aiohttp.ClientWebSocketResponse[bool]) -> None:
        self._websocket = websocket
        self.protocol = websocket.protocol or ""

    async def read(self) -> bytes:
        """Return the next message that is not empty, or empty bytes once the connection has ended."""
        while (message := await self._websocket.receive()).type is aiohttp.WSMsgType.BINARY:
            if message.data:
                return bytes(message.data)
        return b""

    async def write(self, data: bytes) -> None:
        """Send `data` as one binary WebSocket message."""
        await self._websocket.send_bytes(data)

    async def close_write(self) -> None:
        """Do nothing, because a WebSocket cannot be half closed."""

    def close(self) -> None:
        """Do nothing, because `HttpSession.websocket` closes the connection."""


class HttpSession:
    """The HTTP and WebSocket connections to one API server. `tls` returns the TLS context for a given credential."""

    def __init__(
        self,
        config: ServerConfig,
        user_agent: str,
        tls: Callable[[Credential], ssl.SSLContext],
        warn: Callable[[Iterable[str]], None],
    ) -> None:
        self._config = config
        self._base_url = str(URL(config.url)).rstrip("/")
        self._tls = tls
        self._warn = warn
        is_compressed = not (config.disables_compression or is_loopback(config.host))
        self._headers = [("User-Agent", user_agent), ("Accept-Encoding", "gzip" if is_compressed else "identity")]
        self._headers += _impersonation_headers(config.impersonation)
        self._connector = _connector(config.proxy_url)
        self._session = self._new_session()
        self._upgrading_session = self._new_session(self._raise_unless_upgraded)
        self._request_slots = asyncio.Semaphore(MAX_CONCURRENT_REQUESTS)

    def _new_session(self, *middlewares: aiohttp.ClientMiddlewareType) -> aiohttp.ClientSession:
        return aiohttp.ClientSession(
            connector=self._connector,
            connector_owner=False,
            cookie_jar=aiohttp.DummyCookieJar(),
            timeout=aiohttp.ClientTimeout(total=None, connect=CONNECT_TIMEOUT_S),
            read_bufsize=READ_BUFFER_BYTES,
            max_field_size=MAX_ERROR_BYTES,
            middlewares=middlewares,
        )

    async def close(self) -> None:
        """Close the aiohttp sessions and their connections to the API server."""
        await self._session.close()
        await self._upgrading_session.close()
        await self._connector.close()

    def _check_open(self) -> None:
        if self._session.closed:
            raise RpcError(Code.CANCELLED, "the client is closed") from None

    def _options(self, credential: Credential, headers: Headers) -> dict[str, Any]:
        """Return the aiohttp keyword arguments for an HTTP request or WebSocket to the API server.

        They hold the headers, including Authorization, and the TLS and proxy settings.
        """
        self._check_open()
        given = {name.lower() for name, _ in headers}
        merged = [*(header for header in self._headers if header[0].lower() not in given), *headers]
        if credential.authorization and "authorization" not in given:
            merged.append(("Authorization", credential.authorization))
        options: dict[str, Any] = {"headers": merged}
        if self._config.is_tls:
            options["ssl"] = self._tls(credential)
            options["server_hostname"] = self._config.server_name or None
        if self._config.proxy_url.startswith("http"):
            options["proxy"] = self._config.proxy_url
        return options

    async def _send(
        self, credential: Credential, method: str, path: str, headers: Headers, body: bytes
    ) -> aiohttp.ClientResponse:
        try:
            response = await self._session.request(
                method,
                URL(self._base_url + path, encoded=True),
                data=body or None,
                allow_redirects=False,
                middlewares=None if method == "GET" else (self._send_once,),
                **self._options(credential, headers),
            )
        except Exception:
            self._check_open()  # aiohttp repeats a GET that `close` interrupted, and then fails an assertion.
            raise
        if "Warning" in response.headers:
            found = _WARNING.findall(", ".join(response.headers.getall("Warning")))
            try:
                self._warn([re.sub(r"\\(.)", r"\1", text) for text in found])
            except Warning:  # The program has turned warnings into errors.
                response.close()
                raise
        return response

    async def fetch(
        self, credential: Credential, method: str, path: str, headers: Headers, body: bytes, timeout_s: float | None
    ) -> bytes:
        """Send a request and return the body of its response. Raises ApiError unless it is a success."""
        try:
            async with (
                self._request_slots,
                asyncio.timeout(timeout_s),
                await self._send(credential, method, path, headers, body) as response,
            ):
                if response.status >= 300:
                    raise await _error_of(response)
                return await response.read()
        except _FAILURES as error:
            raise self._translate(error) from None

    @contextlib.asynccontextmanager
    async def stream(
        self,
        credential: Credential,
        method: str,
        path: str,
        headers: Headers,
        body: bytes = b"",
        *,
        check: bool = True,
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Send a request and provide its response to read from. With `check`, a failure status raises ApiError."""
        try:
            async with await self._send(credential, method, path, headers, body) as response:
                if check and response.status >= 300:
                    raise await _error_of(response)
                yield response
        except _FAILURES as error:
            raise self._translate(error) from None

    @contextlib.asynccontextmanager
    async def websocket(
        self, credential: Credential, path: str, protocols: Sequence[str]
    ) -> AsyncIterator[WebSocketPipe]:
        """Open a WebSocket with one of the subprotocols. Raises ApiError if the server refuses."""
        try:
            websocket = await self._upgrading_session.ws_connect(
                URL(self._base_url + path, encoded=True),
                protocols=protocols,
                max_msg_size=MAX_MESSAGE_BYTES,
                timeout=aiohttp.ClientWSTimeout(ws_close=1.0),
                **self._options(credential, ()),
            )
        except _FAILURES as error:
            raise self._translate(error) from None
        async with websocket:
            if websocket.protocol not in protocols:
                message = f"the server does not support the WebSocket protocol {protocols[0]}; upgrade the cluster"
                raise errors.status_error(501, "NotImplemented", message)
            yield WebSocketPipe(websocket)

    async def _send_once(
        self, request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType
    ) -> aiohttp.ClientResponse:
        """Send a request as an aiohttp middleware, converting connection failures to the SDK's own errors.

        This stops aiohttp from automatically repeating a PUT or DELETE whose connection broke. The server may already
        have applied such a request.
        """
        try:
            return await send(request)
        except _FAILURES as error:
            raise self._translate(error) from None

    async def _raise_unless_upgraded(
        self, request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType
    ) -> aiohttp.ClientResponse:
        """Send a WebSocket handshake as an aiohttp middleware, and raise ApiError unless the server answers with 101.

        The error carries the Kubernetes Status from the response body, which aiohttp would otherwise discard.
        """
        response = await self._send_once(request, send)
        if response.status == 101:
            return response
        async with response:
            raise await _error_of(response)

    def _translate(self, error: Exception) -> Exception:
        cause = getattr(error, "certificate_error", error)
        if isinstance(cause, ssl.SSLCertVerificationError):
            return verification_error(self._config, cause)
        server = self._config.url + (" through its proxy" if self._config.proxy_url else "")
        if isinstance(error, aiohttp.ClientHttpProxyError):
            reason = f"the proxy responded with {error.status} {error.message}"
        elif isinstance(error, aiohttp.ClientConnectorError):
            reason = describe_connection_error(error.os_error)
        elif isinstance(error, aiohttp.ConnectionTimeoutError):
            reason = "timed out"
        elif isinstance(error, TimeoutError):
            return RpcError(Code.DEADLINE_EXCEEDED, f"{server} did not respond in time")
        else:
            return RpcError(Code.UNAVAILABLE, f"the connection to {server} failed: {describe_error(error)}")
        return RpcError(Code.UNAVAILABLE, f"cannot connect to {server}: {reason}")


async def _error_of(response: aiohttp.ClientResponse) -> errors.ApiError:
    body = b""
    while len(body) < MAX_ERROR_BYTES and (chunk := await response.content.readany()):
        body += chunk
    return status_error_of(response.status, body, response.headers.get("Retry-After", ""))


def _impersonation_headers(identity: Impersonation | None) -> Headers:
    if identity is None:
        return []
    headers = [("Impersonate-User", identity.username)]
    headers += [("Impersonate-Uid", identity.uid)] if identity.uid else []
    headers += [("Impersonate-Group", group) for group in identity.groups]
    for key, values in identity.extra.items():
        headers += [(f"Impersonate-Extra-{quote(key, safe='')}", value) for value in values]
    return headers


def _connector(proxy_url: str) -> aiohttp.TCPConnector:
    if proxy_url.startswith("socks5"):
        from aiohttp_socks import ProxyConnector

        # As in Go, the proxy resolves the server's name under either scheme.
        return ProxyConnector.from_url(proxy_url.replace("socks5h:", "socks5:", 1), rdns=True, limit=0)
    return aiohttp.TCPConnector(limit=0, socket_factory=_probed_socket)


def _probed_socket(address: aiohttp.AddrInfoType) -> socket.socket:
    created = socket.socket(*address[:3])
    created.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _KEEPALIVE_OPTIONS.items():
        with contextlib.suppress(AttributeError, OSError):
            created.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
    return created
