"""The etcdserverpb.Cluster service, which lists, adds, removes, updates and promotes members."""

from __future__ import annotations

from google.protobuf.message import Message

from argosy.etcd.errors import StoreError
from argosy.etcd.service.store import MemberInfo, Store, parse, to_rpc
from argosy.etcd.state.members import ADD, PROMOTE, REMOVE, UPDATE, MemberChange, check_urls
from argosy.pb import etcd_pb2 as pb
from argosy.wire.rpc import Call, Methods


class ClusterService:
    def __init__(self, store: Store) -> None:
        self._store = store

    def methods(self) -> Methods:
        return Methods(
            {
                "/etcdserverpb.Cluster/MemberList": self.member_list,
                "/etcdserverpb.Cluster/MemberAdd": self.member_add,
                "/etcdserverpb.Cluster/MemberRemove": self.member_remove,
                "/etcdserverpb.Cluster/MemberUpdate": self.member_update,
                "/etcdserverpb.Cluster/MemberPromote": self.member_promote,
            }
        )

    async def member_list(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.MemberListRequest, data)
        if request.linearizable:
            try:
                await self._store.read_barrier()
            except StoreError as error:
                raise to_rpc(error) from None
        return self._answer(pb.MemberListResponse(members=self._members()))

    async def member_add(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.MemberAddRequest, data)
        member_id = int.from_bytes(self._store.rng.token(8), "big") or 1
        try:
            urls = check_urls(tuple(request.peerURLs))
            await self._store.change_members(
                MemberChange(ADD, member_id, urls, request.isLearner, request.certificate)
            )
        except StoreError as error:
            raise to_rpc(error) from None
        added = pb.Member(ID=member_id, peerURLs=urls, isLearner=request.isLearner)
        return self._answer(pb.MemberAddResponse(member=added, members=self._members()))

    async def member_remove(self, data: bytes, call: Call) -> bytes:
        await self._change(MemberChange(REMOVE, parse(pb.MemberRemoveRequest, data).ID))
        return self._answer(pb.MemberRemoveResponse(members=self._members()))

    async def member_update(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.MemberUpdateRequest, data)
        try:
            urls = check_urls(tuple(request.peerURLs))
        except StoreError as error:
            raise to_rpc(error) from None
        await self._change(MemberChange(UPDATE, request.ID, urls))
        return self._answer(pb.MemberUpdateResponse(members=self._members()))

    async def member_promote(self, data: bytes, call: Call) -> bytes:
        await self._change(MemberChange(PROMOTE, parse(pb.MemberPromoteRequest, data).ID))
        return self._answer(pb.MemberPromoteResponse(members=self._members()))

    async def _change(self, change: MemberChange) -> None:
        try:
            await self._store.change_members(change)
        except StoreError as error:
            raise to_rpc(error) from None

    def _members(self) -> list[pb.Member]:
        return [_encoded(member) for member in self._store.members()]

    def _answer(self, answer: Message) -> bytes:
        return self._store.machine.header() + answer.SerializeToString()


def _encoded(member: MemberInfo) -> pb.Member:
    return pb.Member(
        ID=member.id,
        name=member.name,
        peerURLs=member.peer_urls,
        clientURLs=member.client_urls,
        isLearner=member.is_learner,
    )
