"""The etcdserverpb.KV service. Reads are served from this member's state, and writes go through the Raft log.

Most puts, transactions and single-key reads are handled by `kv_fast_path` instead. If you add a check to `put`, `txn`
or `range`, or to their wrappers (`methods` in argosy.etcd.service), add it there too, with a case in
tests/unit/etcd/service/test_kv_fast_path.py.
"""

from __future__ import annotations

import asyncio
from functools import partial

from argosy.etcd.errors import StoreError
from argosy.etcd.service.access import Access
from argosy.etcd.service.store import Store, parse, read, require_room, to_rpc
from argosy.etcd.state import range as ranges
from argosy.etcd.state import write_requests
from argosy.etcd.state.machine import Kind
from argosy.etcd.state.permissions import require_txn
from argosy.pb import etcd_pb2 as pb
from argosy.wire.rpc import Call, Methods


class KvService:
    def __init__(self, store: Store, access: Access) -> None:
        self._store = store
        self._access = access

    def methods(self) -> Methods:
        return Methods(
            {
                "/etcdserverpb.KV/Range": self.range,
                "/etcdserverpb.KV/Put": self.put,
                "/etcdserverpb.KV/DeleteRange": self.delete_range,
                "/etcdserverpb.KV/Txn": self.txn,
                "/etcdserverpb.KV/Compact": self.compact,
            }
        )

    async def range(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.RangeRequest, data)
        try:
            ranges.check(request)
            if not request.serializable:
                await self._store.read_barrier()
            machine = self._store.machine
            if machine.users.enabled:
                await self._access.settle(call)
                machine.users.require_read(self._access.user(call), request.key, request.range_end)
            return machine.range(request)
        except StoreError as error:
            raise to_rpc(error) from None

    async def put(self, data: bytes, call: Call) -> bytes:
        try:
            write_requests.check_put(parse(pb.PutRequest, data))
            require_room(self._store)
            return await self._access.propose(Kind.PUT, data, call)
        except StoreError as error:
            raise to_rpc(error) from None

    async def delete_range(self, data: bytes, call: Call) -> bytes:
        try:
            write_requests.check_delete(parse(pb.DeleteRangeRequest, data))
            return await self._access.propose(Kind.DELETE_RANGE, data, call)
        except StoreError as error:
            raise to_rpc(error) from None

    async def txn(self, data: bytes, call: Call) -> bytes:
        try:
            kind, plan = self._plan(data)
            if plan.is_readonly:
                if not plan.is_serializable:
                    await self._store.read_barrier()
                machine = self._store.machine
                if machine.users.enabled:
                    await self._access.settle(call)
                    require_txn(machine.users, machine.leases, self._access.user(call), plan)
                return machine.read_txn(plan)
            if plan.puts:
                require_room(self._store)
            if kind == Kind.ANY_TXN:
                await self._store.require_extensions()
            return await self._access.propose(kind, data, call)
        except StoreError as error:
            raise to_rpc(error) from None

    def _plan(self, data: bytes) -> tuple[Kind, write_requests.TxnPlan]:
        """Parse a transaction, and return its command kind and its plan. Raises StoreError if it is invalid.

        The kind is ANY_TXN if the transaction uses features that older releases reject.
        """
        most = self._store.limits.txn_ops
        try:
            plan = read(write_requests.read_txn, data, "TxnRequest")
        except StoreError:
            return Kind.ANY_TXN, read(partial(write_requests.read_any_txn, most=most), data, "TxnRequest")
        if most < write_requests.MAX_TXN_OPS:
            read(partial(write_requests.read_any_txn, most=most), data, "TxnRequest")
        return Kind.TXN, plan

    async def compact(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.CompactionRequest, data)
        try:
            answer = await self._access.propose(Kind.COMPACT, data, call)
        except StoreError as error:
            raise to_rpc(error) from None
        if request.physical:
            done: asyncio.Future[None] = asyncio.get_running_loop().create_future()

            def finish() -> None:
                if not done.done():
                    done.set_result(None)

            self._store.dropper.when_idle(finish)
            await done
        return answer
