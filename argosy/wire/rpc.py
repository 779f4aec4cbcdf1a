"""The wire between Argosy's processes: gRPC with bytes in and bytes out.

Handlers take and return serialised messages, so that the transport can be exchanged without touching a service. A
process gets a `Network` from its entry point and uses it to serve and to dial: those of a cluster
`argosy.wire.http2.network`, users' programs `GrpcNetwork`, which dials with gRPC's own library, and the simulator
`argosy.wire.memory`.
"""

from __future__ import annotations

import asyncio
import enum
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Protocol

from argosy import logs
from argosy.base import lazy_names

log = logs.get("argosy.wire.rpc")

MAX_MESSAGE_BYTES = 64 << 20

Metadata = Mapping[str, "str | bytes"]
"""Keys are lower case; a value is bytes exactly when its key ends in `-bin`."""


class Code(enum.IntEnum):
    """gRPC status codes."""

    OK = 0
    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16

    @property
    def go_name(self) -> str:
        return {Code.OK: "OK", Code.CANCELLED: "Canceled"}.get(self) or self.name.title().replace("_", "")


class RpcError(Exception):
    """A call that failed. Handlers raise it to answer with a status; channels raise it to callers."""

    def __init__(self, code: Code, message: str, metadata: Metadata | None = None) -> None:
        super().__init__(f"{code.name}: {message}")
        self.code = code
        self.message = message
        self.metadata: Metadata = metadata or {}

    def as_in_go(self) -> str:
        """As Go's gRPC prints it, which is what clients and people know it by."""
        return f"rpc error: code = {self.code.go_name} desc = {self.message}"


def requests_failed(error: Exception) -> RpcError:
    """What a call ends with whose request iterator raised `error`; for the handler of that."""
    if isinstance(error, RpcError):
        return error
    log.exception("a request iterator failed")
    return RpcError(Code.CANCELLED, f"request iterator failed: {error}")


@dataclass(frozen=True)
class Call:
    """What a handler knows of its caller."""

    method: str
    """`/package.Service/Method`."""
    metadata: Metadata = field(default_factory=dict)
    peer: str = ""
    """The caller's address, for logs."""
    peer_certificate: bytes = b""
    """PEM of the verified client certificate; empty without mTLS."""
    time_left_s: float | None = None


Unary = Callable[[bytes, Call], Awaitable[bytes]]
Stream = Callable[[AsyncIterator[bytes], Call], AsyncIterator[bytes]]
"""Any streaming call; a request that is not a stream arrives as an iterator of one message."""


class Responder(Protocol):
    """A call that is to be answered, once. Whoever settles futures can settle it, as it has their names for that."""

    def set_result(self, message: bytes, /) -> None: ...
    def set_exception(self, error: RpcError, /) -> None: ...


Direct = Callable[[bytes, Metadata, Responder], bool]
"""A unary method without a task for each call: it sees to the answer, now or later, and gives True. With False it has
done nothing, and the call is the ordinary handler's."""


@dataclass(frozen=True)
class Methods:
    """What a server answers: full method names to handlers."""

    unary: Mapping[str, Unary] = field(default_factory=dict)
    stream: Mapping[str, Stream] = field(default_factory=dict)
    largest: Mapping[str, int] = field(default_factory=dict)
    """Bytes that a client's message may have, for methods that need less than `MAX_MESSAGE_BYTES`."""
    direct: Mapping[str, Direct] = field(default_factory=dict)
    """Faster ways for some of `unary`."""
    long: frozenset[str] = frozenset()
    """Those of `unary` whose answers may have megabytes: a client has few of them under way at a time."""

    def merge(self, other: Methods) -> Methods:
        return Methods(
            {**self.unary, **other.unary},
            {**self.stream, **other.stream},
            {**self.largest, **other.largest},
            {**self.direct, **other.direct},
            self.long | other.long,
        )


@dataclass(frozen=True)
class Tls:
    """PEM bytes of one side's identity and of the authority it trusts."""

    ca: bytes
    certificate: bytes = b""
    key: bytes = b""
    server_name: str = ""
    """Client side: the name that the server's certificate must carry, when it is not the dialled host."""
    files: tuple[str, str] | None = None
    """Where certificate and key are from: what is there later is taken for later connections."""

    @staticmethod
    def load(ca: str, certificate: str = "", key: str = "", server_name: str = "") -> Tls:
        """Read PEM files; empty names stay empty. Raises OSError."""
        files = (certificate, key) if certificate else None
        return Tls(_read(ca), _read(certificate), _read(key), server_name, files)

    def renewed(self) -> Tls:
        """With what is in the files now. Raises OSError."""
        if self.files is None:
            return self
        return replace(self, certificate=_read(self.files[0]), key=_read(self.files[1]))


def _read(path: str) -> bytes:
    if not path:
        return b""
    with open(path, "rb") as file:
        return file.read()


class Channel(Protocol):
    """A connection to one server; calls share it. It reconnects by itself."""

    async def unary(
        self, method: str, request: bytes, *, timeout_s: float | None = None, metadata: Metadata | None = None
    ) -> bytes:
        """Raises RpcError."""

    def stream(
        self, method: str, requests: bytes | AsyncIterator[bytes], *, metadata: Metadata | None = None
    ) -> AsyncIterator[bytes]:
        """Responses as they come. Closing the iterator (`aclose`) or cancelling the reader cancels the call.

        `requests` is one message (server streaming) or an iterator of them. Raises RpcError while iterating.
        """

    async def close(self) -> None: ...


class Server(Protocol):
    @property
    def address(self) -> str:
        """`host:port` as bound (port 0 resolved)."""

    async def stop(self, grace_s: float) -> None:
        """Refuse new calls, let running ones end for `grace_s`, then cancel them."""


class Network(Protocol):
    """How a process reaches others and is reached."""

    async def serve(self, address: str, methods: Methods, tls: Tls | None = None) -> Server:
        """Listen on `host:port` or `unix:PATH`; with a `tls.ca`, clients must show a certificate of it.

        Raises OSError when the address cannot be bound.
        """

    def dial(self, address: str, tls: Tls | None = None) -> Channel:
        """Connects lazily, on the first call."""


def count_within(sizes: Iterable[int], limit_bytes: int) -> int:
    """How many things of these sizes have `limit_bytes` together, from the first on; at least one."""
    count = total = 0
    for count, size in enumerate(sizes, 1):
        total += size
        if total > limit_bytes and count > 1:
            return count - 1
    return count


async def wait_ready(channel: Channel, method: str, request: bytes, *, timeout_s: float) -> bytes:
    """Call until it answers; for start-up order. Raises the last RpcError after `timeout_s`."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + timeout_s
    while True:
        try:
            return await channel.unary(method, request, timeout_s=min(2.0, timeout_s))
        except RpcError:
            if loop.time() >= deadline:
                raise
            await asyncio.sleep(0.02)


# 0.3.0 defined this class here.
lazy_names.install(__name__, {"GrpcNetwork": "argosy.wire.grpc_network"})
