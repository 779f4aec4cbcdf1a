"""The client's side of gRPC by its own library, and the only importer of grpc.

`argosy.wire.grpc_network.GrpcNetwork.dial` is the caller; it loads this module when a process first dials.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Callable
from typing import Any

# No process of ours forks without an exec at once; gRPC's fork handlers would only stop its threads on each.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "false")

import grpc
import grpc.aio

from argosy.tasks import background
from argosy.wire.loopback import is_loopback
from argosy.wire.renewed_tls import stamps
from argosy.wire.rpc import MAX_MESSAGE_BYTES, Channel, Code, Metadata, RpcError, Tls, requests_failed

_CHANNEL_OPTIONS: list[tuple[str, int | str]] = [
    ("grpc.max_receive_message_length", MAX_MESSAGE_BYTES),
    ("grpc.max_send_message_length", MAX_MESSAGE_BYTES),
    ("grpc.initial_reconnect_backoff_ms", 100),
    # Not a backoff, for all its name: how long an attempt may take, until the server's first frame. Short enough
    # that one whose packets were lost in a partition is given up soon after that has healed.
    ("grpc.min_reconnect_backoff_ms", 5_000),
    ("grpc.max_reconnect_backoff_ms", 1000),
]
_KEEPALIVE: list[tuple[str, int | str]] = [
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.max_pings_without_data", 0),
]


def _pairs(metadata: Metadata | None) -> list[tuple[str, str | bytes]]:
    return list(metadata.items()) if metadata else []


def _translate(error: Any) -> RpcError:
    number: int = error.code().value[0]
    trailing: dict[str, str | bytes] = {}
    for key, value in error.trailing_metadata() or ():
        trailing[str(key)] = value
    return RpcError(Code(number), error.details() or "", trailing)


class _Sender:
    """Sends a stream's requests while its answers are read.

    grpcio takes an iterator, too; but then its task outlives a call that broke, and to who reads, a failing iterator
    looks like a cancellation of their own.
    """

    def __init__(self, call: Any, requests: AsyncIterator[bytes]) -> None:
        self.failure: RpcError | None = None
        """Why the requests ended the call."""
        self._task = background.spawn(self._send(call, requests), "request stream")

    def stop(self) -> None:
        self._task.cancel()

    async def _send(self, call: Any, requests: AsyncIterator[bytes]) -> None:
        try:
            async for request in requests:
                await call.write(request)
            await call.done_writing()
        except (grpc.aio.AioRpcError, asyncio.InvalidStateError):
            """The call is over; who reads its answers is told why."""
        except Exception as error:
            self.failure = requests_failed(error)
            call.cancel()


class GrpcChannel:
    """Credentials are for good: a renewed certificate is shown by a new channel, and calls that run stay on the
    old one."""

    def __init__(self, make: Callable[[], Any], files: tuple[str, ...] = ()) -> None:
        """`make` may raise OSError."""
        self._make = make
        self._files = files
        self._stamps = stamps(*files)
        self._channel = make()
        self._older: list[Any] = []
        self._unary: dict[str, Any] = {}
        self._closed = False

    def _renew(self) -> None:
        if not self._files or self._closed:
            return
        with contextlib.suppress(OSError):  # of a cluster that is gone
            if (found := stamps(*self._files)) != self._stamps:
                channel = self._make()
                self._older.append(self._channel)
                self._channel, self._stamps, self._unary = channel, found, {}

    def _why_cancelled(self, failure: RpcError | None = None) -> RpcError | None:
        """Of a call that who awaits it did not cancel, so that to them it failed: by its requests, or by `close`."""
        task = asyncio.current_task()
        if task is not None and task.cancelling():
            return None
        return failure or (RpcError(Code.CANCELLED, "the channel is closed") if self._closed else None)

    async def unary(
        self, method: str, request: bytes, *, timeout_s: float | None = None, metadata: Metadata | None = None
    ) -> bytes:
        self._renew()
        call = self._unary.get(method)
        if call is None:
            call = self._unary[method] = self._channel.unary_unary(method)
        try:
            answer: bytes = await call(request, timeout=timeout_s, metadata=_pairs(metadata) or None)
        except asyncio.CancelledError:
            if (reason := self._why_cancelled()) is not None:
                raise reason from None
            raise
        except grpc.aio.AioRpcError as error:
            raise _translate(error) from None
        except grpc.aio.UsageError as error:
            raise RpcError(Code.UNAVAILABLE, str(error)) from None
        return answer

    async def stream(
        self, method: str, requests: bytes | AsyncIterator[bytes], *, metadata: Metadata | None = None
    ) -> AsyncIterator[bytes]:
        self._renew()
        pairs = _pairs(metadata) or None
        sender: _Sender | None = None
        if isinstance(requests, bytes):
            call: Any = self._channel.unary_stream(method)(requests, metadata=pairs)
        else:
            call = self._channel.stream_stream(method)(metadata=pairs)
            sender = _Sender(call, requests)
        try:
            async for message in call:
                yield message
        except asyncio.CancelledError:
            if (reason := self._why_cancelled(sender.failure if sender is not None else None)) is not None:
                raise reason from None
            raise
        except grpc.aio.AioRpcError as error:
            raise _translate(error) from None
        except grpc.aio.UsageError as error:
            raise RpcError(Code.UNAVAILABLE, str(error)) from None
        finally:
            call.cancel()
            if sender is not None:
                sender.stop()

    async def close(self) -> None:
        self._closed = True
        for channel in (*self._older, self._channel):
            await channel.close()


def dial(address: str, tls: Tls | None) -> Channel:
    """Connects lazily, on the first call."""
    options = list(_CHANNEL_OPTIONS)
    if address.startswith("unix:"):
        options.append(("grpc.default_authority", "localhost"))
    elif is_loopback(address.rpartition(":")[0].strip("[]")):
        options.append(("grpc.enable_http_proxy", 0))  # as in Go: a proxy's loopback is another one
    if tls is not None or not address.startswith("unix:"):  # containerd ends the calls of who pings so often
        options += _KEEPALIVE
    if tls is None:
        return GrpcChannel(lambda: grpc.aio.insecure_channel(address, options=options))
    if tls.server_name:
        options.append(("grpc.ssl_target_name_override", tls.server_name))

    def make() -> Any:
        shown = tls.renewed()
        credentials = grpc.ssl_channel_credentials(shown.ca, shown.key or None, shown.certificate or None)
        return grpc.aio.secure_channel(address, credentials, options=options)

    return GrpcChannel(make, tls.files or ())
