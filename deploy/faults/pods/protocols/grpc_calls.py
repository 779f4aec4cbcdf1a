"""Makes a traffic probe's unary gRPC call with grpcio, on a new or a long-lived channel.

grpcio connects from threads of its own, which are not in the probe's network namespace, and does not tell which
connection a call took. So each channel connects to a Unix socket, and the probe relays its bytes. The probe adds no
retry to those that grpcio makes by itself, such as that of a call which a GOAWAY has turned away.
"""

import asyncio
import contextlib
import itertools
import os
import socket
import tempfile
import zlib
from collections import deque
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

from argosy._base.tasks import background
from argosy._diagnosis.traffic.samples import Outcome
from argosy._wire import http
from argosy._wire.grpc_client import PlainChannel
from argosy._wire.rpc import Code, Metadata, RpcError
from argosy._wire.streaming import http1
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.probe_client import KEPT_CONNECTIONS, MAX_IDLE_CONNECTIONS, Failed, Progress, connect
from argosy.deploy.faults.pods.probe_request import ProbeRequest
from argosy.deploy.faults.pods.probe_route import Route
from argosy.deploy.faults.pods.probe_sockets import ProbeSockets
from argosy.deploy.faults.pods.protocols import grpc_messages

REFLECTION_S: Final = 30.0
"""How long a server may take to describe its messages, which includes the publishing of a new route."""
_CHUNK_BYTES: Final = 1 << 16
_OUTCOMES: Final = {
    Code.DEADLINE_EXCEEDED: Outcome.GATEWAY_TIMEOUT,
    **dict.fromkeys(
        (
            *(Code.INVALID_ARGUMENT, Code.NOT_FOUND, Code.ALREADY_EXISTS, Code.PERMISSION_DENIED),
            *(Code.FAILED_PRECONDITION, Code.OUT_OF_RANGE, Code.UNIMPLEMENTED, Code.UNAUTHENTICATED),
        ),
        Outcome.CLIENT_ERROR,
    ),
}


class _Channel:
    """One channel and its relay. It makes one call at a time, so that its latest connection is that call's."""

    def __init__(self, path: str, authority: str, dial: Callable[[Progress], Awaitable[http1.Connection]]) -> None:
        self.latest = Progress()
        """Has the address of the latest connection."""
        self.failure: OSError | None = None
        """Why the latest connection could not be made."""
        self.is_connected = False
        self._path, self._dial = path, dial
        self._grpc = PlainChannel(f"unix:{path}", authority)
        self._listener: socket.socket | None = None
        self._relays: set[asyncio.Task[None]] = set()

    async def call(self, method: str, request: bytes, metadata: Metadata) -> bytes:
        if self._listener is None:
            self._listener = listener = socket.create_server(self._path, family=socket.AF_UNIX)
            listener.setblocking(False)
            self._relays.add(accepting := background.spawn(self._accept_all(listener), "gRPC relay"))
            accepting.add_done_callback(lambda _: listener.close())
        return await self._grpc.call(method, request, metadata)

    def close(self) -> None:
        self._grpc.close()
        Path(self._path).unlink(missing_ok=True)
        for relay in self._relays:
            relay.cancel()

    async def _accept_all(self, listener: socket.socket) -> None:
        # An asyncio.Server that is closed just after it has accepted a connection prints a traceback.
        while True:
            connection, _ = await asyncio.get_running_loop().sock_accept(listener)
            self._accept(*await asyncio.open_unix_connection(sock=connection))

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._relays.add(relay := background.spawn(self._relay(reader, writer), "gRPC relay"))
        relay.add_done_callback(self._relays.discard)
        relay.add_done_callback(lambda _: writer.close())

    async def _relay(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.latest = own = Progress()
        try:
            upstream = await self._dial(own)
        except OSError as error:
            self.failure = error
            return
        self.failure, self.is_connected = None, True
        try:
            await background.wait_first(_copy(upstream.reader, writer), _copy(reader, upstream.writer))
        finally:
            upstream.writer.close()
            if self.latest is own:
                self.is_connected = False


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError):
        while chunk := await reader.read(_CHUNK_BYTES):
            writer.write(chunk)
            await writer.drain()


class GrpcClient:
    """Makes one call again and again. Create it outside a node's network namespace."""

    def __init__(self, request: ProbeRequest, route: Route, sockets: ProbeSockets) -> None:
        self._request, self._route, self._sockets = request, route, sockets
        self._method = route.url.path
        self._authority = request.header("host") or route.url.netloc.rpartition("@")[2]
        self._codec = grpc_messages.Codec(self._method)
        self._tls = http.insecure_tls_context() if route.url.scheme == "https" else None
        if self._tls:
            self._tls.set_alpn_protocols(["h2"])
        self._directory = tempfile.TemporaryDirectory(prefix="argosy-grpc-")
        self._numbers = itertools.count()
        self._idle: deque[_Channel] = deque()
        self._busy = 0
        # grpcio starts its threads with the first channel, and they would keep a node's namespace alive.
        self._first = PlainChannel(f"unix:{self._directory.name}/unused", self._authority)

    async def prepare(self) -> None:
        """Learn the method's messages, if the request needs them. Raises FaultError."""
        request = self._request.with_key("1")
        if self._codec.needs_types(request):
            self._codec.learn(list(request.descriptors) or [await self._reflect(request)])
        self._codec.encode(request.body)

    async def send(self, progress: Progress, *, keep: bool) -> None:
        """Make one call. With `keep`, reuse channels. Raises Failed or OSError."""
        request = self._request.with_key(progress.key)
        is_reused = keep and bool(self._idle) and len(self._idle) + self._busy >= KEPT_CONNECTIONS
        channel = self._idle.popleft() if is_reused else self._create_channel()
        earlier, is_sound = channel.latest, False
        self._busy += keep
        try:
            response = await channel.call(
                self._method, self._codec.encode(request.body), _list_metadata(request, progress)
            )
            is_sound = True
        except RpcError as error:
            is_sound = channel.is_connected and error.code is not Code.UNAVAILABLE
            raise channel.failure or _describe(error, channel) from None
        finally:
            self._busy -= keep
            progress.addresses, progress.reused = (
                channel.latest.addresses[-1:],
                is_reused and channel.latest is earlier,
            )
            # After a timeout or a failed connection, what further calls would show is the client's own backoff.
            if keep and is_sound and len(self._idle) < MAX_IDLE_CONNECTIONS:
                self._idle.append(channel)
            else:
                channel.close()
        progress.checksum = zlib.crc32(response)
        if self._codec.is_unhealthy(response):
            raise Failed(Outcome.SERVER_ERROR, "gRPC health status other than SERVING")
        shown = self._codec.to_json(response) if request.contains else b""
        if not all(each in shown for each in request.contains):
            raise Failed(Outcome.UNEXPECTED, "gRPC response without the text of --contains")
        progress.repeats_text = any(shown.count(each) > 1 for each in request.once)

    def close_idle(self) -> None:
        """Close the channels that no call is using."""
        while self._idle:
            self._idle.pop().close()

    def close(self) -> None:
        """Release everything."""
        self.close_idle()
        self._first.close()
        self._directory.cleanup()

    def _create_channel(self) -> _Channel:
        path = os.path.join(self._directory.name, str(next(self._numbers)))
        return _Channel(
            path, self._authority, lambda progress: connect(self._route, self._sockets, progress, self._tls)
        )

    async def _reflect(self, request: ProbeRequest) -> bytes:
        problem = "it did not respond"

        async def call(method: str, message: bytes) -> bytes:
            with contextlib.closing(self._create_channel()) as channel:
                return await channel.call(method, message, _list_metadata(request, Progress()))

        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(REFLECTION_S):
                while True:
                    try:
                        return await grpc_messages.reflect(call, self._codec.service)
                    except RpcError as error:
                        problem = f"gRPC {error.code.name}"
                        if error.code is not Code.UNAVAILABLE:
                            break
                    await asyncio.sleep(1.0)
        raise FaultError(f"{request}: server reflection did not describe it ({problem}); pass its file as --proto")


def _list_metadata(request: ProbeRequest, progress: Progress) -> Metadata:
    headers = {name.lower(): value for name, value in request.headers}
    headers |= {"x-request-id": progress.request_id} if progress.request_id else {}
    # A check's --header goes to all of its requests, and gRPC sets these itself.
    return {name: value for name, value in headers.items() if name not in ("host", "content-type", "te")}


def _describe(error: RpcError, channel: _Channel) -> Failed:
    is_broken = error.code is Code.UNAVAILABLE and not channel.is_connected
    outcome = Outcome.BROKEN if is_broken else _OUTCOMES.get(error.code, Outcome.SERVER_ERROR)
    return Failed(outcome, f"gRPC {error.code.name}")
