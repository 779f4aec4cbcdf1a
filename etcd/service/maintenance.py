"""The etcdserverpb.Maintenance service: status, alarms, hashes, leadership and snapshots. Downgrade is rejected."""

from __future__ import annotations

from collections.abc import AsyncIterator

from argosy.etcd.errors import StoreError
from argosy.etcd.service.access import Access
from argosy.etcd.service.store import VERSION, Store, alarm_name, parse, to_rpc
from argosy.etcd.snapshot_file.buckets import MemberRecord
from argosy.etcd.snapshot_file.save import pieces
from argosy.etcd.state.machine import Kind, alarm_body
from argosy.pb import etcd_pb2 as pb
from argosy.wire.rpc import Call, Code, Methods, RpcError


class MaintenanceService:
    def __init__(self, store: Store, access: Access) -> None:
        self._store = store
        self._access = access

    def methods(self) -> Methods:
        return Methods(
            {
                "/etcdserverpb.Maintenance/Status": self.status,
                "/etcdserverpb.Maintenance/Alarm": self.alarm,
                "/etcdserverpb.Maintenance/Defragment": self.defragment,
                "/etcdserverpb.Maintenance/Hash": self.hash,
                "/etcdserverpb.Maintenance/HashKV": self.hash_kv,
                "/etcdserverpb.Maintenance/MoveLeader": self.move_leader,
                "/etcdserverpb.Maintenance/Downgrade": self.refuse,
            },
            {"/etcdserverpb.Maintenance/Snapshot": self.snapshot},
        )

    async def status(self, data: bytes, call: Call) -> bytes:
        parse(pb.StatusRequest, data)
        store = self._store
        commit, applied = store.raft_index()
        in_use = store.machine.history.size_bytes
        errors = [f"memberID:{member} alarm:{alarm_name(kind)} " for member, kind in store.machine.alarms]
        answer = pb.StatusResponse(
            version=VERSION,
            dbSize=store.disk_bytes() or in_use,
            dbSizeInUse=in_use,
            leader=store.leader_id(),
            raftIndex=commit,
            raftAppliedIndex=applied,
            raftTerm=store.machine.raft_term,
            errors=errors + store.problems(),
            isLearner=store.is_learner(),
            dbSizeQuota=store.limits.quota_bytes,
        )
        return store.machine.header() + answer.SerializeToString()

    async def alarm(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.AlarmRequest, data)
        machine = self._store.machine
        if request.action not in pb.AlarmRequest.AlarmAction.values() or request.alarm not in pb.AlarmType.values():
            raise RpcError(Code.INVALID_ARGUMENT, "etcdserver: unknown alarm or action")
        if request.action == pb.AlarmRequest.GET:
            wanted = [kind for kind in machine.alarms if request.alarm in (pb.NONE, kind[1])]
            return machine.header() + alarm_body(wanted)
        try:
            if request.action == pb.AlarmRequest.ACTIVATE and request.alarm == pb.NONE:
                self._access.require_root(call)
                return machine.header()  # not proposed, because members of earlier releases would store an alarm
            return await self._access.propose(Kind.ALARM, data, call)
        except StoreError as error:
            raise to_rpc(error) from None

    async def defragment(self, data: bytes, call: Call) -> bytes:
        """Do nothing: the state is in memory and WAL segments are deleted whole, so nothing fragments."""
        parse(pb.DefragmentRequest, data)
        return self._store.machine.header()

    async def hash(self, data: bytes, call: Call) -> bytes:
        parse(pb.HashRequest, data)
        return self._store.machine.header() + pb.HashResponse(hash=self._store.machine.hash(0)).SerializeToString()

    async def hash_kv(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.HashKVRequest, data)
        machine = self._store.machine
        try:
            checksum = machine.hash(request.revision)
        except StoreError as error:
            raise to_rpc(error) from None
        answer = pb.HashKVResponse(
            hash=checksum,
            compact_revision=machine.history.compacted,
            hash_revision=request.revision if request.revision > 0 else machine.history.revision,
        )
        return machine.header() + answer.SerializeToString()

    async def move_leader(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.MoveLeaderRequest, data)
        try:
            await self._store.move_leader(request.targetID)
        except StoreError as error:
            raise to_rpc(error) from None
        return self._store.machine.header()

    async def snapshot(self, requests: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
        """Stream this member's state. This works without a leader, which is when a backup is needed most."""
        async for request in requests:
            parse(pb.SnapshotRequest, request)
        store = self._store
        members = [MemberRecord(item.id, item.name, item.peer_urls, item.client_urls) for item in store.members()]
        async for left, piece in pieces(store.machine, store.raft_index()[1], members):
            yield pb.SnapshotResponse(remaining_bytes=left, blob=piece).SerializeToString()

    async def refuse(self, data: bytes, call: Call) -> bytes:
        raise RpcError(Code.UNIMPLEMENTED, f"etcdserver: {call.method.rpartition('/')[2]} is not supported")
