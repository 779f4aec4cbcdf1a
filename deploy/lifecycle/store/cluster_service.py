"""A client of etcd's Cluster service for the CLI, which lists members and retries membership changes."""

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
"""How long to retry while etcd is unhealthy. It needs its members connected for 5 s before a change."""
CATCHING_UP_S: Final = 600.0
CALL_S: Final = 10.0
RETRY_S: Final = 0.2
REFUSED_S: Final = 5.0
"""How long to retry FAILED_PRECONDITION, which is permanent unless a new member has yet to publish its URLs."""


class StoreError(UserError):
    """etcd did not accept a change. The message says why."""


def peer_url(member: StorePlace) -> str:
    return f"https://{host_port(member.ip, member.peer_port)}"


class Store:
    """A client that fails over between etcd members. Use it with `async with`."""

    def __init__(self, layout: Layout, addresses: Sequence[str]) -> None:
        """Connect to the members' client `addresses`, given as HOST:PORT. Raises OSError."""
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
        """List the members. Unless `agreed`, return one member's view, which needs no quorum. Raises StoreError."""
        request = pb.MemberListRequest(linearizable=agreed)
        return list((await self.call("MemberList", request, pb.MemberListResponse, patience_s)).members)

    async def expect(self, new: StorePlace) -> pb.Member:
        """Add a member as a non-voting learner, unless it exists. Raises StoreError."""
        while (member := await self._at(peer_url(new))) is None:
            request = pb.MemberAddRequest(peerURLs=[peer_url(new)], isLearner=True, certificate=new.name)
            await self.call("MemberAdd", request, pb.MemberAddResponse, PATIENCE_S)
        return member

    async def take_in(self, new: StorePlace) -> None:
        """Promote a learner once it has caught up. Raises StoreError, also if its local process keeps crashing."""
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
                    raise StoreError(f"{new.name} is not running ({ended}); see its log for the reason") from None
                if loop.time() > deadline_s:
                    raise
            member = await self.expect(new)  # the response may have been lost

    async def remove(self, url: str) -> None:
        """Remove the member with this peer URL, if there is one. Raises StoreError."""
        while (member := await self._at(url)) is not None:
            try:
                await self.call("MemberRemove", pb.MemberRemoveRequest(ID=member.ID), pb.MemberRemoveResponse)
            except StoreError:
                if await self._at(url) is not None:  # otherwise the member removed itself and exited
                    raise

    async def call(self, method: str, request: Message, answer: type[M], patience_s: float = PATIENCE_S) -> M:
        """Call a Cluster method, retrying transient errors such as a missing leader. Raises StoreError."""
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
                    raise StoreError(f"etcd did not accept the change: {error.message}") from None
            await asyncio.sleep(RETRY_S)

    async def _at(self, url: str) -> pb.Member | None:
        return next((member for member in await self.members() if url in member.peerURLs), None)
