"""The peer transport over the in-memory network, which the simulator and tests use instead of TCP.

Each member serves one stream and reads the stream of every other member, so a MemoryNetwork's partitions, latencies
and crashes affect Raft as they affect clients. More than half of a simulated cluster's messages are peer messages, so
they are delivered by callback without waking a task. For determinism there are no threads and no iteration over sets.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from functools import partial

from argosy import logs
from argosy.etcd.consensus import messages
from argosy.etcd.consensus.peers import Traffic
from argosy.etcd.state.members import Contact
from argosy.wire.memory import Exchange, MemoryHost, MemoryServer
from argosy.wire.rpc import Code, Methods, RpcError

log = logs.get("etcd.sim_peers")

METHOD = "/argosy.etcd.Peers/Listen"
REDIAL_S = 0.2
MAX_QUEUED = 20_000
CONGESTED = 64


class RpcPeers:
    """The implementation of `peers.Peers` over a MemoryNetwork. A link is up while each side reads from the other."""

    def __init__(self, network: MemoryHost, name: str, cluster_id: int, addresses: Mapping[str, str]) -> None:
        self._network = network
        self._name = name
        self._cluster_id = cluster_id
        self._addresses = dict(addresses)
        self._own_address = self._addresses[name]
        self._server: MemoryServer | None = None
        self._stopped = False
        self._outboxes: dict[str, Exchange] = {}
        self._inboxes: dict[str, Exchange] = {}
        self._held: dict[str, list[bytes]] = {}
        self._hearing: dict[str, bool] = {}
        self._up: dict[str, bool] = {}
        self.traffic: Mapping[str, Traffic] = {}
        self._gone: Mapping[str, bytes] = {}
        self.on_find: Callable[[messages.Find], messages.Found] = lambda question: messages.Found("not ready")

    async def start(
        self,
        on_message: Callable[[str, messages.Any], None],
        on_up: Callable[[str], None],
        on_down: Callable[[str], None],
    ) -> None:
        self._on_message, self._on_up, self._on_down = on_message, on_up, on_down
        await self.listen()
        for name in self._addresses:
            if name != self._name:
                self._listen(name)

    async def listen(self) -> None:
        if self._server is None:
            self._server = await self._network.serve(self._own_address, Methods({}, {}))
            self._server.fed[METHOD] = self._serve

    def identify(self, name: str, cluster_id: int) -> None:
        self._name, self._cluster_id = name, cluster_id

    def meet(self, contacts: Mapping[str, Contact], gone: Mapping[str, bytes]) -> None:
        former, self._gone = self._addresses, gone
        self._addresses = {name: contact.address for name, contact in contacts.items()}
        for name in former:
            if name not in contacts:
                if name in gone:
                    self.send(name, gone[name])
                if (outbox := self._outboxes.get(name)) is not None:
                    self._close(name, outbox)
                if (inbox := self._inboxes.pop(name, None)) is not None:
                    inbox.client_done()
                    self._hearing[name] = False
                    self._change(name)
        for name in contacts:
            if name not in former and name != self._name and self._server is not None:
                self._listen(name)

    async def find(self, name: str, address: str, question: messages.Find) -> messages.Found:
        answer: asyncio.Future[messages.Any] = asyncio.get_running_loop().create_future()

        def take(data: bytes) -> None:
            if not answer.done():
                answer.set_result(messages.decode(data))

        def lose() -> None:
            if not answer.done():
                answer.set_exception(OSError(f"{name} is unreachable"))

        inbox = self._network.listen(address, METHOD, messages.encode(question), take, lose)
        try:
            found = await answer
        finally:
            inbox.client_done()
        assert isinstance(found, messages.Found)
        return found

    def send(self, peer: str, data: bytes) -> bool:
        outbox = self._outboxes.get(peer)
        if outbox is None or not self._up.get(peer, False):
            return False
        if outbox.under_way >= MAX_QUEUED:
            self._close(peer, outbox)
            return False
        for held in self._held.pop(peer, ()):
            outbox.put(held)
        return outbox.put(data)

    def hold(self, peer: str, data: bytes) -> None:
        if self._up.get(peer, False):
            self._held.setdefault(peer, []).append(data)

    def congested(self, peer: str) -> bool:
        outbox = self._outboxes.get(peer)
        return outbox is None or outbox.under_way > CONGESTED

    async def stop(self) -> None:
        self._stopped = True
        for peer, outbox in list(self._outboxes.items()):
            self._close(peer, outbox)
        for inbox in self._inboxes.values():
            inbox.client_done()
        if self._server is not None:
            await self._server.stop(0)

    def _serve(self, request: bytes, outbox: Exchange) -> None:
        hello = messages.decode(request)
        if isinstance(hello, messages.Find):
            outbox.put(messages.encode(self.on_find(hello)))
            return
        assert isinstance(hello, messages.Hello)
        if hello.name in self._gone and hello.cluster_id == self._cluster_id:
            outbox.put(self._gone[hello.name])
            return
        if hello.cluster_id != self._cluster_id or hello.to != self._name or hello.name not in self._addresses:
            outbox.finish(RpcError(Code.PERMISSION_DENIED, "not a member of this cluster"))
            return
        old = self._outboxes.get(hello.name)
        if old is not None:
            self._close(hello.name, old)
        self._outboxes[hello.name] = outbox
        outbox.on_gone = lambda: self._close(hello.name, outbox)
        outbox.put(b"")
        self._change(hello.name)

    def _close(self, peer: str, outbox: Exchange) -> None:
        outbox.finish()
        if self._outboxes.get(peer) is outbox:
            del self._outboxes[peer]
            self._change(peer)

    def _listen(self, peer: str) -> None:
        if self._stopped or self._network.dead or peer not in self._addresses:
            return
        hello = messages.encode(messages.Hello(messages.PROTOCOL, self._cluster_id, self._name, peer))
        take, lose = partial(self._take, peer), partial(self._lose, peer)
        self._inboxes[peer] = self._network.listen(self._addresses[peer], METHOD, hello, take, lose)

    def _take(self, peer: str, data: bytes) -> None:
        if self._stopped or peer not in self._addresses:
            return
        if data:
            self._on_message(peer, messages.decode(data))
        else:
            self._hearing[peer] = True
            self._change(peer)

    def _lose(self, peer: str) -> None:
        if self._stopped:
            return
        log.debug("link lost", peer=peer)
        self._hearing[peer] = False
        self._change(peer)
        asyncio.get_running_loop().call_later(REDIAL_S, self._listen, peer)

    def _change(self, peer: str) -> None:
        up = self._hearing.get(peer, False) and peer in self._outboxes
        if up != self._up.get(peer, False):
            self._up[peer] = up
            self._held.pop(peer, None)
            (self._on_up if up else self._on_down)(peer)
