"""Forwards UDP for the relay. Each client gets its own outgoing socket, so that replies can be routed back."""

from __future__ import annotations

import asyncio
from typing import Final

from argosy import logs
from argosy.deploy.network.relay_targets import Addresses, Target
from argosy.tasks import background

IDLE_S: Final = 120.0
"""The idle timeout, which matches conntrack's for a two-way UDP flow."""
MAX_CLIENTS: Final = 1024
"""The limit on clients. Beyond it, the one idle for longest is evicted."""
MAX_EARLY: Final = 16
"""The limit on datagrams queued while a client's socket is opening. Further ones are dropped."""

log = logs.get("deploy.relay_datagrams")
Peer = tuple[str, int]


class _Outer(asyncio.DatagramProtocol):
    """The socket to the target for one client."""

    def __init__(self, relay: Datagrams, client: Peer) -> None:
        self._relay = relay
        self._client = client
        self.transport: asyncio.DatagramTransport | None = None
        self.early: list[bytes] = []
        self.address = ""
        self.heard_s = asyncio.get_running_loop().time()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport  # type: ignore[assignment]  # uvloop's are of their own class
        for data in self.early:
            self.send(data)
        self.early.clear()

    def send(self, data: bytes) -> None:
        self.heard_s = asyncio.get_running_loop().time()
        if self.transport is not None:
            self.transport.sendto(data)
        elif len(self.early) < MAX_EARLY:
            self.early.append(data)

    def datagram_received(self, data: bytes, addr: Peer) -> None:
        self.heard_s = asyncio.get_running_loop().time()
        self._relay.answer(data, self._client)

    def error_received(self, exc: Exception) -> None:
        """Drop the socket to an unreachable target, so that the client's next datagram tries another address."""
        self._relay.forget(self._client, failed=True)


class Datagrams(asyncio.DatagramProtocol):
    """Receives clients' UDP datagrams and forwards them to the target through one socket per client."""

    def __init__(self, target: Target, addresses: Addresses) -> None:
        self._target = target
        self._addresses = addresses
        self._clients: dict[Peer, _Outer] = {}
        self._transport: asyncio.DatagramTransport | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._sweep: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport  # type: ignore[assignment]
        self._forget_idle()

    def connection_lost(self, exc: Exception | None) -> None:
        if self._sweep is not None:
            self._sweep.cancel()
        for client in list(self._clients):
            self.forget(client)

    def datagram_received(self, data: bytes, addr: Peer) -> None:
        outer = self._clients.get(addr)
        if outer is None:
            if len(self._clients) >= MAX_CLIENTS:
                self.forget(min(self._clients, key=lambda client: self._clients[client].heard_s))
            outer = self._clients[addr] = _Outer(self, addr)
            task = background.spawn(self._open(addr, outer), "relay socket")
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        outer.send(data)

    async def _open(self, client: Peer, outer: _Outer) -> None:
        host, port = self._target.host, self._target.port
        found = self._addresses.of(host)
        try:
            if not found:
                raise OSError("no such node is running")
            outer.address = found[0]
            await asyncio.get_running_loop().create_datagram_endpoint(lambda: outer, remote_addr=(found[0], port))
        except OSError as error:
            log.warning("cannot reach the relay target", host=host, port=port, error=error)
            self.forget(client, failed=True)

    def answer(self, data: bytes, client: Peer) -> None:
        if self._transport is not None:
            self._transport.sendto(data, client)

    def forget(self, client: Peer, *, failed: bool = False) -> None:
        outer = self._clients.pop(client, None)
        if outer is None:
            return
        if failed:
            self._addresses.failed(self._target.host, outer.address)
        if outer.transport is not None:
            outer.transport.close()

    def _forget_idle(self) -> None:
        loop = asyncio.get_running_loop()
        self._sweep = loop.call_later(IDLE_S / 4, self._forget_idle)
        for client, outer in list(self._clients.items()):
            if loop.time() - outer.heard_s > IDLE_S:
                self.forget(client)
