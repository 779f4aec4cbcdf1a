"""An in-process etcd without Raft or a disk. It has the same state machine, watches and services as a member.

Use it in tests, or to embed etcd where durability is not needed. The API server's tests run on it over MemoryNetwork:

    store = LocalStore(host)
    server = await network.serve("10.77.1.1:2379", store.methods())
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from argosy.etcd import errors, service
from argosy.etcd.config import Limits
from argosy.etcd.errors import StoreError
from argosy.etcd.service.store import MemberInfo, PeerMetrics
from argosy.etcd.state.compaction import Dropper
from argosy.etcd.state.leases import LeaseClock
from argosy.etcd.state.machine import LAST_WRITE, Kind, Machine, Waiter, unwrap
from argosy.etcd.state.members import MemberChange
from argosy.etcd.state.tokens import Tokens
from argosy.etcd.state.watch_hub import WatchHub
from argosy.etcd.storage.sync_times import SyncTimes
from argosy.host import Clock, Host, Rng
from argosy.pb import etcd_pb2 as pb
from argosy.pb import users_pb2
from argosy.wire.rpc import Methods
from argosy.wire.served_calls import ServedCalls


class LocalStore:
    """A single member that applies each command immediately, without Raft. Use it on one event loop only."""

    def __init__(self, host: Host, name: str = "local") -> None:
        self.machine = Machine()
        self.machine.raft_term = 1
        self.hub = WatchHub(self.machine.history, self.machine.header)
        self.dropper = Dropper(self.machine.history)
        self.tokens = Tokens()
        self.limits = Limits()
        self.leader_changes = 0
        self.sync_times: SyncTimes | None = None
        self.calls = ServedCalls(host.clock)
        self.peer_metrics: PeerMetrics | None = None
        self._host = host
        self._name = name
        self._applied = 0
        self._leases = LeaseClock(self.machine.leases)
        self._timer: asyncio.TimerHandle | None = None

    @property
    def clock(self) -> Clock:
        return self._host.clock

    @property
    def rng(self) -> Rng:
        return self._host.rng

    def methods(self) -> Methods:
        return service.methods(self)

    async def propose(self, kind: Kind, request: bytes) -> bytes:
        return self.apply(kind, request)

    def propose_for(self, kind: Kind, request: bytes, waiter: Waiter[bytes]) -> None:
        waiter.set_result(self.apply(kind, request))

    def apply(self, kind: Kind, request: bytes) -> bytes:
        """Apply a command and return its encoded response. Raises StoreError if it is rejected."""
        self._applied += 1
        answer = self.machine.apply(kind, request)
        self.hub.advance()
        if kind > LAST_WRITE:
            self._applied_other(*unwrap(kind, request))
        return answer

    def _applied_other(self, kind: int, request: bytes) -> None:
        """Run the side effects of an applied compaction, lease grant or login."""
        if kind == Kind.COMPACT:
            self.dropper.kick()
        elif kind == Kind.LEASE_GRANT:
            self._leases.touch(pb.LeaseGrantRequest.FromString(request).ID, self.clock.monotonic())
            self._arm()
        elif kind == Kind.LOGIN:
            self.tokens.add(users_pb2.Login.FromString(request), self.clock.monotonic())

    async def require_extensions(self) -> None:
        """Do nothing: there is no other member that could run an older release."""

    async def read_barrier(self) -> None:
        """Do nothing: applied writes are visible immediately."""

    def confirm(self, then: Callable[[bool], None]) -> None:
        then(True)

    async def keep_alive(self, lease_id: int) -> int:
        lease = self.machine.leases.get(lease_id)
        if lease is None:
            return 0
        self._leases.touch(lease_id, self.clock.monotonic())
        return lease.ttl_s

    async def lease_left_s(self, lease_id: int) -> float:
        return self._leases.left_s(lease_id, self.clock.monotonic())

    def members(self) -> list[MemberInfo]:
        return [MemberInfo(1, self._name, (), ())]

    def is_learner(self) -> bool:
        return False

    async def change_members(self, change: MemberChange) -> None:
        raise StoreError(errors.UNIMPLEMENTED, "etcdserver: an in-process etcd does not support membership changes")

    def leader_id(self) -> int:
        return self.machine.member_id

    def raft_index(self) -> tuple[int, int]:
        return self._applied, self._applied

    def disk_bytes(self) -> int:
        return 0

    def problems(self) -> list[str]:
        return []

    async def move_leader(self, target_id: int) -> None:
        if target_id != self.machine.member_id:
            raise errors.bad_transferee()

    def close(self) -> None:
        """Close all watch streams and cancel the lease timer."""
        if self._timer is not None:
            self._timer.cancel()
        for stream in list(self.hub.streams):
            stream.close()

    def _arm(self) -> None:
        if self._timer is None:
            left = self._leases.next_s(self.clock.monotonic())
            if left is not None:
                self._timer = asyncio.get_running_loop().call_later(left + 0.001, self._expire)

    def _expire(self) -> None:
        self._timer = None
        for lease_id in self._leases.take_expired(self.clock.monotonic()):
            self.apply(Kind.LEASE_REVOKE, pb.LeaseRevokeRequest(ID=lease_id).SerializeToString())
        self._arm()
