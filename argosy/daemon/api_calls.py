"""Counts a process's outgoing calls to the API servers.

The calls use gRPC but are reported as the equivalent HTTP requests: the method as its HTTP verb, and the result as
the status code that the REST API would return.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from typing import Final

from argosy.client import api_error
from argosy.daemon.client_calls import ClientCalls
from argosy.host import Clock
from argosy.wire.rpc import Channel, Metadata, Methods, Network, RpcError, Server, Tls

VERBS: Final = {"Create": "POST", "Update": "PUT", "Patch": "PATCH", "Delete": "DELETE", "Exec": "POST"}
"""The HTTP verb of each API method. All other methods count as GET."""

Told = Callable[[str, str, "RpcError | None", float], None]
"""A callback that receives a call's method, server address, error and duration in seconds."""


class ApiCalls(ClientCalls):
    """Metrics about a process's calls to the API servers. Only calls through the network that `network` returns
    count.
    """

    def __init__(self, clock: Clock) -> None:
        super().__init__()
        self._clock = clock

    def network(self, network: Network) -> Network:
        return _Told(network, self._clock, self._tell)

    def _tell(self, method: str, address: str, error: RpcError | None, seconds: float) -> None:
        name = method.rpartition("/")[2]
        code = str(api_error(error).code) if error is not None else "201" if name == "Create" else "200"
        # A watch responds only when it has an event, so its latency means nothing.
        self.count(code, VERBS.get(name, "GET"), address, None if name == "Watch" else seconds)


class _Told:
    """A network that reports every outgoing call to a callback."""

    def __init__(self, network: Network, clock: Clock, tell: Told) -> None:
        self._clock = clock
        self._network = network
        self._tell = tell

    async def serve(self, address: str, methods: Methods, tls: Tls | None = None) -> Server:
        return await self._network.serve(address, methods, tls)

    def dial(self, address: str, tls: Tls | None = None) -> Channel:
        return ToldChannel(self._network.dial(address, tls), address, self._clock, self._tell)


class ToldChannel:
    """A channel that reports each call to a callback when its response arrives."""

    def __init__(self, channel: Channel, address: str, clock: Clock, tell: Told) -> None:
        self._clock = clock
        self._channel = channel
        self._address = address
        self._tell = tell

    async def unary(
        self, method: str, request: bytes, *, timeout_s: float | None = None, metadata: Metadata | None = None
    ) -> bytes:
        begun_s = self._clock.monotonic()
        try:
            answer = await self._channel.unary(method, request, timeout_s=timeout_s, metadata=metadata)
        except RpcError as error:
            self._tell(method, self._address, error, self._clock.monotonic() - begun_s)
            raise
        self._tell(method, self._address, None, self._clock.monotonic() - begun_s)
        return answer

    async def stream(
        self, method: str, requests: bytes | AsyncIterator[bytes], *, metadata: Metadata | None = None
    ) -> AsyncIterator[bytes]:
        """Make a streaming call and report it once, at its first message or error."""
        begun_s = self._clock.monotonic()
        told = False
        messages = self._channel.stream(method, requests, metadata=metadata)
        try:
            async for message in messages:
                if not told:
                    told = True
                    self._tell(method, self._address, None, self._clock.monotonic() - begun_s)
                yield message
        except RpcError as error:
            if not told:
                told = True
                self._tell(method, self._address, error, self._clock.monotonic() - begun_s)
            raise
        finally:
            close = getattr(messages, "aclose", None)
            if close is not None:
                await close()

    async def close(self) -> None:
        await self._channel.close()
