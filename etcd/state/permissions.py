"""Checks the permissions that each request needs, as etcd does (upstream server/etcdserver/apply/auth.go)."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from argosy.etcd.state.leases import Lease, Leases
from argosy.etcd.state.users import Users
from argosy.etcd.state.write_requests import TxnPlan
from argosy.pb import etcd_pb2 as pb


def require_put(users: Users, leases: Leases, name: str, request: pb.PutRequest) -> None:
    """Raise StoreError unless the user may make this put. Attaching a lease needs write access to all its keys."""
    users.require_write(name, request.key)
    if request.lease:
        require_lease(users, leases, name, request.lease)
    if request.prev_kv:
        users.require_read(name, request.key)


def require_delete(users: Users, name: str, request: pb.DeleteRangeRequest) -> None:
    """Raise StoreError unless the user may write the range, and also read it if `prev_kv` is set."""
    users.require_write(name, request.key, request.range_end)
    if request.prev_kv:
        users.require_read(name, request.key, request.range_end)


def require_txn(users: Users, leases: Leases, name: str, plan: TxnPlan) -> None:
    """Raise StoreError unless the user may run the comparisons and both branches of a transaction."""
    users.require_known(name)
    for condition in plan.conditions:
        users.require_read(name, condition.key, condition.range_end)
    for kind, asked in plan.operations:
        if kind == "range":
            users.require_read(name, asked.key, asked.range_end)
        elif kind == "put":
            require_put(users, leases, name, asked)
        elif kind == "delete":
            require_delete(users, name, asked)
        else:
            require_txn(users, leases, name, asked)


def require_lease(users: Users, leases: Leases, name: str, lease_id: int) -> None:
    """Raise StoreError unless the user may write all of a lease's keys, as needed to revoke or renew it."""
    lease = leases.get(lease_id)
    _require_keys([lease] if lease is not None else [], users, name, users.require_write)


def require_shown(users: Users, name: str, leases: Iterable[Lease]) -> None:
    """Raise StoreError unless the user may read all keys attached to these leases."""
    _require_keys(leases, users, name, users.require_read)


def _require_keys(leases: Iterable[Lease], users: Users, name: str, require: Callable[[str, bytes], None]) -> None:
    users.require_known(name)
    if not users.is_root(name):
        for lease in leases:
            for key in lease.keys:
                require(name, key)
