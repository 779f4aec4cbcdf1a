"""The store's Cluster service as commands ask it: who the members are, and one change, tried until it is taken."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Final, TypeVar

from google.protobuf.message import Message

from argosy.base.errors import UserError
from argosy.base.ip_families import host_port
from argosy.deploy.lifecycle import control_socket
from argosy.deploy.linux import time_limits
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.topology import StorePlace
from argosy.pb import etcd_pb2 as pb
from argosy.wire.http2.network import Http2Network
from argosy.wire.rpc import Code, RpcError, Tls

M = TypeVar("M", bound=Message)

PATIENCE_S: Final = 60.0
"""For a store that is not well enough yet: its members must have been linked for 5 s."""
CATCHING_UP_S: Final = 600.0
CALL_S: Final = 10.0
RETRY_S: Final = 0.2
REFUSED_S: Final = 5.0
"""For what is mostly refused for good, but also while a new member has yet to say where it serves."""


class StoreError(UserError):
    """The store did not take a change; the message says why."""


def peer_url(member: StorePlace) -> str:
    return f"https://{host_port(member.ip, member.peer_port)}"


class Store:
    """At whichever member answers. Use it by `async with`."""

    def __init__(self, layout: Layout, addresses: Sequence[str]) -> None:
        """`addresses` are HOST:PORT for clients. Raises OSError."""
        pki = f"{layout.pki}/apiserver-etcd-client"
        tls = Tls.load(f"{layout.pki}/etcd-ca.crt", f"{pki}.crt", f"{pki}.key")
        self._layout = layout
        self._channels = [Http2Network().dial(address, tls) for address in addresses]
        self._turn = 0

    async def __aenter__(self) -> Store:
        return self

    async def __aexit__(self, *_: object) -> None:
        for channel in self._channels:
            await channel.close()

    async def members(self, patience_s: float = PATIENCE_S, *, agreed: bool = True) -> list[pb.Member]:
        """Unless `agreed`, as one member knows them, which needs no majority. Raises StoreError."""
        request = pb.MemberListRequest(linearizable=agreed)
        return list((await self.call("MemberList", request, pb.MemberListResponse, patience_s)).members)

    async def expect(self, new: StorePlace) -> pb.Member:
        """Add a member as a learner, which does not count yet. Raises StoreError."""
        while (member := await self._at(peer_url(new))) is None:
            request = pb.MemberAddRequest(peerURLs=[peer_url(new)], isLearner=True, certificate=new.name)
            await self.call("MemberAdd", request, pb.MemberAddResponse, PATIENCE_S)
        return member

    async def take_in(self, new: StorePlace) -> None:
        """It counts from when it has the log. Raises StoreError also when its process, here, does not run."""
        member = await self.expect(new)
        promotion = pb.MemberPromoteRequest(ID=member.ID)
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + time_limits.step_s(CATCHING_UP_S)
        while member.isLearner:
            try:
                await self.call("MemberPromote", promotion, pb.MemberPromoteResponse, PATIENCE_S)
                return
            except StoreError:
                if ended := control_socket.call(self._layout, "failing").get(new.name):
                    raise StoreError(f"{new.name} does not run ({ended}); its log says why") from None
                if loop.time() > deadline_s:
                    raise
            member = await self.expect(new)  # the answer may have been lost

    async def remove(self, url: str) -> None:
        """The member with that peer URL, if there is one. Raises StoreError."""
        while (member := await self._at(url)) is not None:
            try:
                await self.call("MemberRemove", pb.MemberRemoveRequest(ID=member.ID), pb.MemberRemoveResponse)
            except StoreError:
                if await self._at(url) is not None:  # else it was the member itself that was asked, and has ended
                    raise

    async def call(self, method: str, request: Message, answer: type[M], patience_s: float = PATIENCE_S) -> M:
        """Try again what may pass: no leader, or members not linked for long enough. Raises StoreError."""
        loop = asyncio.get_running_loop()
        begun_s, tried, patience_s = loop.time(), 0, time_limits.step_s(patience_s)
        patience = {
            Code.UNAVAILABLE: patience_s,
            Code.DEADLINE_EXCEEDED: patience_s,
            Code.FAILED_PRECONDITION: REFUSED_S,
        }
        while True:
            channel = self._channels[self._turn % len(self._channels)]
            try:
                data = await channel.unary(
                    f"/etcdserverpb.Cluster/{method}",
                    request.SerializeToString(),
                    timeout_s=time_limits.attempt_s(CALL_S),
                )
                return answer.FromString(data)
            except RpcError as error:
                self._turn += 1
                tried += 1
                if tried >= len(self._channels) and loop.time() - begun_s >= patience.get(error.code, 0.0):
                    raise StoreError(f"the store does not take the change: {error.message}") from None
            await asyncio.sleep(RETRY_S)

    async def _at(self, url: str) -> pb.Member | None:
        return next((member for member in await self.members() if url in member.peerURLs), None)
