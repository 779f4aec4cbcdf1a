"""A gRPC client that runs on one connection, directly in the event loop.

Users' programs dial with grpcio instead, where each call costs a task, thread switches and several times the CPU
time.

The connection is made when a call needs it, and again after it is lost. After a failed attempt, calls fail
immediately during a short backoff, as in grpcio.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
from collections.abc import AsyncIterator
from typing import Any, Final

from argosy.base.errors import message_of
from argosy.tasks import background
from argosy.wire.http2.client_connection import ClientCall, ClientConnection, Pings
from argosy.wire.http2.connection import Connection
from argosy.wire.http2.connection_owner import ConnectionOwner
from argosy.wire.http2.exchange import Exchange
from argosy.wire.http2.headers import AnswerPart, Fields, grpc_answer, grpc_request
from argosy.wire.http2.server import identify
from argosy.wire.renewed_tls import RenewedContext
from argosy.wire.rpc import MAX_MESSAGE_BYTES, Code, Metadata, RpcError, Tls, requests_failed

CONNECT_S: Final = 5.0
"""The connect timeout. It is short so that an attempt lost in a partition ends soon after that heals."""
PAUSE_S: Final = 0.1
MAX_PAUSE_S: Final = 1.0
_MAX_HEADS: Final = 64


class Caller(ConnectionOwner):
    """An `argosy.wire.rpc.Channel` on Argosy's own HTTP/2 stack."""

    def __init__(self, address: str, tls: Tls | None) -> None:
        """`address` is `host:port` or `unix:PATH`. Raises ssl.SSLError if the TLS credentials are unusable."""
        super().__init__()
        self._address = address
        self._context = client_context(tls) if tls is not None else None
        name = "localhost" if address.startswith("unix:") else address
        self._authority = (tls.server_name if tls is not None else "") or name
        # These are containerd and KMS plugins. The kernel reports their exit, so pings are hardly needed.
        self._pings = Pings(are_rare=address.startswith("unix:") and tls is None)
        self._connection: ClientConnection | None = None
        self._attempt: asyncio.Task[None] | None = None
        self._failure = ""
        """Why the last attempt to connect failed; empty when it did not."""
        self._pause_s = PAUSE_S
        self._pause_ends_s = 0.0
        self._heads: dict[tuple[str, float | None], bytes] = {}

    async def unary(
        self, method: str, request: bytes, *, timeout_s: float | None = None, metadata: Metadata | None = None
    ) -> bytes:
        """Make a unary call and return its response. Raises RpcError if the call fails."""
        if len(request) > MAX_MESSAGE_BYTES:
            text = f"Sent message larger than max ({len(request)} vs. {MAX_MESSAGE_BYTES})"
            raise RpcError(Code.RESOURCE_EXHAUSTED, text)
        connection = self._connection
        if connection is None or not connection.takes_calls or connection.is_full:
            connection = await self._within(timeout_s)
        call, loop = connection.begin(), connection.loop
        call.ask(self._head(method, timeout_s, metadata), request)
        timer = loop.call_later(timeout_s, _expire, call, connection, loop.time()) if timeout_s is not None else None
        try:
            answer = await call.next()
            if answer is None or await call.next() is not None:
                raise RpcError(Code.INTERNAL, "expected exactly one response message")
            return answer
        finally:
            call.stop()
            if timer is not None:
                timer.cancel()

    async def stream(
        self, method: str, requests: bytes | AsyncIterator[bytes], *, metadata: Metadata | None = None
    ) -> AsyncIterator[bytes]:
        """Make a streaming call and yield its responses. Raises RpcError if the call fails."""
        connection = await self._usable()
        call, sender = connection.begin(), None
        head = self._head(method, None, metadata)
        if isinstance(requests, bytes):
            call.ask(head, requests)
        else:
            call.open(head)
            sender = background.spawn(_send(call, requests), "request stream")
        try:
            while (message := await call.next()) is not None:
                yield message
        finally:
            call.stop()
            if sender is not None:
                sender.cancel()

    async def close(self) -> None:
        self.stopping = True
        if self._attempt is not None:
            self._attempt.cancel()
        if self._checking is not None:
            self._checking.cancel()
        for connection in list(self.connections):
            connection.cancel_all()
            connection.close()

    # ConnectionOwner

    def read(self, fields: Fields) -> AnswerPart:
        return grpc_answer(fields)

    def accept(self, connection: Connection, stream_id: int, head: Any) -> Exchange | bytes:
        raise NotImplementedError("a server cannot open streams")

    def watch_over(self) -> None:
        self._checking = None
        if self.connections:
            super().watch_over()

    # Connecting

    def _head(self, method: str, timeout_s: float | None, metadata: Metadata | None) -> bytes:
        key = (method, timeout_s)
        found = self._heads.get(key) if not metadata else None
        if found is None:
            secure = self._context is not None
            found = grpc_request(method, self._authority, secure=secure, timeout_s=timeout_s, metadata=metadata or {})
            if not metadata and len(self._heads) < _MAX_HEADS:
                self._heads[key] = found
        return found

    async def _within(self, timeout_s: float | None) -> ClientConnection:
        """Return `_usable()` within the timeout. Raises RpcError if that fails or takes too long."""
        try:
            async with asyncio.timeout(timeout_s):
                return await self._usable()
        except TimeoutError:
            raise RpcError(Code.DEADLINE_EXCEEDED, "Deadline Exceeded") from None

    async def _usable(self) -> ClientConnection:
        """Return a connection with room for another call. Raises RpcError if closed or unable to connect."""
        while True:
            connection = self._connection
            if self.stopping:
                raise RpcError(Code.CANCELLED, "the channel is closed")
            if connection is None or not connection.takes_calls:
                await self._connected()
            elif connection.is_full:
                await connection.room()
            else:
                return connection

    async def _connected(self) -> None:
        """Connect, sharing one attempt among concurrent callers. Raises RpcError on failure or during backoff."""
        loop = asyncio.get_running_loop()
        if self._attempt is None:
            if self._failure and loop.time() < self._pause_ends_s:
                raise RpcError(Code.UNAVAILABLE, self._failure)
            self._attempt = background.spawn(self._connect(), "connect")
        await asyncio.wait((self._attempt,))
        if self._failure and not self.stopping:
            raise RpcError(Code.UNAVAILABLE, self._failure)

    async def _connect(self) -> None:
        loop = asyncio.get_running_loop()
        try:
            async with asyncio.timeout(CONNECT_S):
                self._connection = await self._dial(loop)
            self._failure, self._pause_s = "", PAUSE_S
            if self._checking is None:
                self.watch_over()
        except (OSError, TimeoutError) as error:
            self._failure = f"failed to connect to {self._address}: {message_of(error)}"
            self._pause_ends_s = loop.time() + self._pause_s
            self._pause_s = min(2 * self._pause_s, MAX_PAUSE_S)
        finally:
            self._attempt = None

    async def _dial(self, loop: asyncio.AbstractEventLoop) -> ClientConnection:
        """Open a connection. Raises OSError, including ssl.SSLError, on failure."""
        name = self._authority if self._context is not None else None
        if self._address.startswith("unix:"):
            path = self._address.removeprefix("unix:")
            _, connection = await loop.create_unix_connection(
                lambda: ClientConnection(self, self._pings), path, ssl=self._context, server_hostname=name
            )
            return connection
        host, _, port = self._address.rpartition(":")
        host = host.strip("[]")
        if name == self._address:
            name = host
        transport, connection = await loop.create_connection(
            lambda: ClientConnection(self, self._pings), host, int(port), ssl=self._context, server_hostname=name
        )
        _keep_alive(transport)
        return connection


def _keep_alive(transport: asyncio.BaseTransport) -> None:
    """Enable TCP keepalive, so that a watch notices when its server's address moves to another machine.

    A watch sends nothing, so it is the keepalive probe that draws a reset from the new machine. HTTP/2 pings detect a
    silent server long before the probes run out.
    """
    sock = transport.get_extra_info("socket")
    if sock is not None:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in ((socket.TCP_KEEPIDLE, 1), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, 120)):
            sock.setsockopt(socket.IPPROTO_TCP, option, value)


async def _send(call: ClientCall, requests: AsyncIterator[bytes]) -> None:
    try:
        async for request in requests:
            call.say(request)
            await call.sent()
        call.hush()
    except Exception as error:
        call.conclude(requests_failed(error))


def _expire(call: ClientCall, connection: ClientConnection, since_s: float) -> None:
    call.fail(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")
    connection.doubt(since_s)


def client_context(tls: Tls) -> ssl.SSLContext:
    """Build a client's TLS context. Raises ssl.SSLError if the credentials are unusable."""
    context = RenewedContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    # As in grpcio, trust a configured CA even if it is an intermediate.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if tls.ca:
        context.load_verify_locations(cadata=tls.ca.decode())
    else:
        context.load_default_certs()
    context.set_alpn_protocols(["h2"])
    if tls.certificate:
        identify(context, tls)
    return context
