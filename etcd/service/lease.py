"""The etcdserverpb.Lease service, which grants, revokes, renews and lists leases."""

from __future__ import annotations

import math
from collections.abc import AsyncIterator

from argosy.etcd import errors
from argosy.etcd.errors import StoreError
from argosy.etcd.service.access import Access
from argosy.etcd.service.store import Store, parse, require_room, to_rpc
from argosy.etcd.state.leases import MAX_TTL_S
from argosy.etcd.state.machine import Kind
from argosy.etcd.state.permissions import require_lease, require_shown
from argosy.pb import etcd_pb2 as pb
from argosy.wire.rpc import Call, Methods


class LeaseService:
    def __init__(self, store: Store, access: Access) -> None:
        self._store = store
        self._access = access

    def methods(self) -> Methods:
        return Methods(
            {
                "/etcdserverpb.Lease/LeaseGrant": self.grant,
                "/etcdserverpb.Lease/LeaseRevoke": self.revoke,
                "/etcdserverpb.Lease/LeaseTimeToLive": self.time_to_live,
                "/etcdserverpb.Lease/LeaseLeases": self.leases,
            },
            {"/etcdserverpb.Lease/LeaseKeepAlive": self.keep_alive},
        )

    async def grant(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.LeaseGrantRequest, data)
        try:
            if request.TTL > MAX_TTL_S:
                raise errors.lease_ttl_too_large()
            require_room(self._store)
            while request.ID == 0:
                request.ID = self._store.rng.randrange(1 << 63)
            return await self._access.propose(Kind.LEASE_GRANT, request.SerializeToString(), call)
        except StoreError as error:
            raise to_rpc(error) from None

    async def revoke(self, data: bytes, call: Call) -> bytes:
        parse(pb.LeaseRevokeRequest, data)
        try:
            return await self._access.propose(Kind.LEASE_REVOKE, data, call)
        except StoreError as error:
            raise to_rpc(error) from None

    async def keep_alive(self, requests: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
        async for data in requests:
            request = parse(pb.LeaseKeepAliveRequest, data)
            try:
                await self._access.settle(call)
                if asks := self._access.users(call):
                    require_lease(asks[0], self._store.machine.leases, asks[1], request.ID)
                ttl = await self._store.keep_alive(request.ID)
            except StoreError as error:
                raise to_rpc(error) from None
            answer = pb.LeaseKeepAliveResponse(ID=request.ID, TTL=ttl)
            yield self._store.machine.header() + answer.SerializeToString()

    async def time_to_live(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.LeaseTimeToLiveRequest, data)
        try:
            await self._store.read_barrier()
            answer = pb.LeaseTimeToLiveResponse(ID=request.ID, TTL=-1)
            lease = self._store.machine.leases.get(request.ID)
            if asks := self._access.users(call):
                require_shown(asks[0], asks[1], [lease] if lease is not None and request.keys else [])
            if lease is not None:
                answer.TTL = max(0, math.floor(await self._store.lease_left_s(request.ID)))
                answer.grantedTTL = lease.ttl_s
                if request.keys:
                    answer.keys.extend(sorted(lease.keys))
        except StoreError as error:
            raise to_rpc(error) from None
        return self._store.machine.header() + answer.SerializeToString()

    async def leases(self, data: bytes, call: Call) -> bytes:
        parse(pb.LeaseLeasesRequest, data)
        try:
            await self._store.read_barrier()
            if asks := self._access.users(call):
                require_shown(asks[0], asks[1], self._store.machine.leases.all())
        except StoreError as error:
            raise to_rpc(error) from None
        all_leases = [pb.LeaseStatus(ID=lease.id) for lease in self._store.machine.leases.all()]
        return self._store.machine.header() + pb.LeaseLeasesResponse(leases=all_leases).SerializeToString()
