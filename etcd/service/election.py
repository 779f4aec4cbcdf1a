"""The v3electionpb.Election service. The owner of the oldest key under a name leads, and proclaims its value."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import aclosing

from argosy.etcd.service.contenders import Contenders, owned
from argosy.etcd.service.store import parse
from argosy.pb import election_pb2 as pb
from argosy.pb import etcd_pb2
from argosy.wire.rpc import Call, Code, Methods, RpcError


class ElectionService:
    def __init__(self, contenders: Contenders) -> None:
        self._contenders = contenders

    def methods(self) -> Methods:
        return Methods(
            {
                "/v3electionpb.Election/Campaign": self.campaign,
                "/v3electionpb.Election/Proclaim": self.proclaim,
                "/v3electionpb.Election/Leader": self.leader,
                "/v3electionpb.Election/Resign": self.resign,
            },
            {"/v3electionpb.Election/Observe": self.observe},
        )

    async def campaign(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.CampaignRequest, data)
        own = await self._contenders.stand(request.name, request.lease, request.value, call)
        leader = pb.LeaderKey(name=request.name, key=own.key, rev=own.revision, lease=own.lease)
        if own.value != request.value:
            await self._put(leader, request.value, call)
        await self._contenders.wait(request.name, own, call)
        return pb.CampaignResponse(header=own.header, leader=leader).SerializeToString()

    async def proclaim(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.ProclaimRequest, data)
        answer = await self._put(_leader(request), request.value, call)
        return pb.ProclaimResponse(header=answer.header).SerializeToString()

    async def resign(self, data: bytes, call: Call) -> bytes:
        leader = _leader(parse(pb.ResignRequest, data))
        then = etcd_pb2.RequestOp(request_delete_range=etcd_pb2.DeleteRangeRequest(key=leader.key))
        answer = await self._contenders.txn(owned(leader.key, leader.rev, then), call)
        return pb.ResignResponse(header=answer.header).SerializeToString()

    async def leader(self, data: bytes, call: Call) -> bytes:
        found = await self._contenders.first(parse(pb.LeaderRequest, data).name, call)
        if not found.kvs:
            raise RpcError(Code.UNKNOWN, "election: no leader")
        return pb.LeaderResponse(header=found.header, kv=found.kvs[0]).SerializeToString()

    async def observe(self, requests: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
        """Stream each leader and each value it proclaims, skipping leaders replaced before they could be sent."""
        async for data in requests:
            name = parse(pb.LeaderRequest, data).name
            while True:
                found = await self._contenders.first(name, call)
                if found.kvs:
                    yield pb.LeaderResponse(header=found.header, kv=found.kvs[0]).SerializeToString()
                    keys, awaited = (found.kvs[0].key, b""), etcd_pb2.Event.DELETE
                else:
                    keys, awaited = (name + b"/", name + b"0"), etcd_pb2.Event.PUT
                async with aclosing(self._contenders.events(*keys, found.header.revision + 1)) as events:
                    async for event in events:
                        if event.type == awaited:
                            break
                        found.header.revision = event.kv.mod_revision
                        yield pb.LeaderResponse(header=found.header, kv=event.kv).SerializeToString()

    async def _put(self, leader: pb.LeaderKey, value: bytes, call: Call) -> etcd_pb2.TxnResponse:
        put = etcd_pb2.PutRequest(key=leader.key, value=value, lease=leader.lease)
        answer = await self._contenders.txn(owned(leader.key, leader.rev, etcd_pb2.RequestOp(request_put=put)), call)
        if not answer.succeeded:
            raise RpcError(Code.UNKNOWN, "election: not leader")
        return answer


def _leader(request: pb.ProclaimRequest | pb.ResignRequest) -> pb.LeaderKey:
    """Return the request's leader key. Raises RpcError if it is missing."""
    if not request.HasField("leader"):
        raise RpcError(Code.UNKNOWN, '"leader" field must be provided')
    return request.leader
