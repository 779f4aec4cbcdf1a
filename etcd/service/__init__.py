"""The etcd v3 gRPC services, one per file. `methods` combines them into the handlers that a member serves."""

from __future__ import annotations

from argosy.etcd.service import learner
from argosy.etcd.service.access import Access
from argosy.etcd.service.auth import AuthService
from argosy.etcd.service.cluster import ClusterService
from argosy.etcd.service.contenders import Contenders
from argosy.etcd.service.election import ElectionService
from argosy.etcd.service.grpc_health import HealthService
from argosy.etcd.service.kv import KvService
from argosy.etcd.service.kv_fast_path import RANGE, KvFastPath
from argosy.etcd.service.lease import LeaseService
from argosy.etcd.service.lock import LockService
from argosy.etcd.service.maintenance import MaintenanceService
from argosy.etcd.service.reflection import ReflectionService
from argosy.etcd.service.require_leader import LeaderGuard
from argosy.etcd.service.restricted import restrict
from argosy.etcd.service.store import Store
from argosy.etcd.service.watch import WatchService
from argosy.wire.rpc import Methods

OVERHEAD_BYTES = 512 << 10
"""How much a gRPC message may exceed the request size limit. A longer message is rejected unread."""


def methods(store: Store, leaderless_s: float = 2.0) -> Methods:
    """Return the handlers of all services. Streams that require a leader end after `leaderless_s` without one."""
    access = Access(store)
    kv, leases = KvService(store, access), LeaseService(store, access)
    contenders = Contenders(store, kv, leases)
    result = Methods()
    for service in (
        kv,
        WatchService(store, access),
        leases,
        ClusterService(store),
        MaintenanceService(store, access),
        AuthService(store, access),
        LockService(contenders, kv),
        ElectionService(contenders),
        HealthService(),
        ReflectionService(),
    ):
        result = result.merge(service.methods())
    guarded = LeaderGuard(store, leaderless_s).methods(restrict(learner.guarded(store, result), access))
    most_bytes = store.limits.request_bytes + OVERHEAD_BYTES
    largest = dict.fromkeys([*guarded.unary, *guarded.stream], most_bytes)
    served = Methods(guarded.unary, guarded.stream, largest, KvFastPath(store).methods())
    return store.calls.counted(served, themselves=[RANGE])
