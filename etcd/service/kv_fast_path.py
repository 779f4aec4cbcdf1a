"""Writes, and reads of single keys, most of what a loaded member is asked, without a task for each.

A call that is unusual in any way, or wrong, is left to the ordinary handler (argosy.etcd.service.kv): False says so.
So nothing is refused here, but whatever the ordinary way refuses, or does otherwise, must be noticed:

- what is wrong with the request itself: `write_requests` and `range` look for both;
- a request that is too large, and alarms (`access`, `require_room`);
- users, whose permissions count (`access`);
- a learner (`learner`), and a client that wants a member with a leader (`require_leader`).

A check that is added on one of the two ways is to be added on the other. They do not share one function for it: each
of these is a comparison here, and a call would cost every put more than all of them.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Final

from google.protobuf.message import DecodeError

from argosy import background
from argosy.etcd import errors
from argosy.etcd.errors import StoreError
from argosy.etcd.service import require_leader
from argosy.etcd.service.store import Store, to_rpc
from argosy.etcd.state import range as ranges
from argosy.etcd.state import write_requests
from argosy.etcd.state.machine import Kind
from argosy.pb import etcd_pb2 as pb
from argosy.wire.rpc import Code, Direct, Metadata, Responder

RANGE: Final = "/etcdserverpb.KV/Range"


class KvFastPath:
    """See the module."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._reads: list[tuple[pb.RangeRequest, Responder]] = []
        """Those that came in this round of the event loop: they share a barrier, and are counted together."""
        self._asked_bytes = 0
        self._is_busy = False
        """Reads come together, or one is on its way. One that comes alone waits neither for others nor for a task."""
        self._running: dict[asyncio.Task[None], None] = {}

    def methods(self) -> dict[str, Direct]:
        return {RANGE: self.range, "/etcdserverpb.KV/Put": self.put, "/etcdserverpb.KV/Txn": self.txn}

    def put(self, data: bytes, metadata: Metadata, answer: Responder) -> bool:
        try:
            write_requests.check_put(pb.PutRequest.FromString(data))
        except (DecodeError, StoreError):
            return False
        return self._write(Kind.PUT, data, metadata, answer)

    def txn(self, data: bytes, metadata: Metadata, answer: Responder) -> bool:
        try:
            is_readonly = write_requests.read_txn(data).is_readonly
        except (DecodeError, StoreError):
            return False
        if is_readonly or self._store.limits.txn_ops < write_requests.MAX_TXN_OPS:
            return False
        return self._write(Kind.TXN, data, metadata, answer)

    def _write(self, kind: Kind, data: bytes, metadata: Metadata, answer: Responder) -> bool:
        store = self._store
        if self._is_special(metadata) or store.machine.alarms or len(data) > store.limits.request_bytes:
            return False
        try:
            store.propose_for(kind, data, _Write(answer))
        except StoreError:
            return False
        return True

    def range(self, data: bytes, metadata: Metadata, answer: Responder) -> bool:
        if self._is_special(metadata):
            return False
        try:
            request = pb.RangeRequest.FromString(data)
            ranges.check(request)
        except (DecodeError, StoreError):
            return False
        if request.range_end or request.serializable:
            return False
        if self._reads or self._is_busy:
            self._gather(request, answer, len(data))
        else:
            self._is_busy = True
            self._confirm(request, answer, len(data))
        return True

    def _gather(self, request: pb.RangeRequest, answer: Responder, size: int) -> None:
        if not self._reads:
            task = background.spawn(self._read(), "batched reads")
            self._running[task] = None
            task.add_done_callback(self._running.pop)
        self._reads.append((request, answer))
        self._asked_bytes += size

    def _confirm(self, request: pb.RangeRequest, answer: Responder, size: int) -> None:
        begun_s = self._store.clock.monotonic()

        def answer_now(is_current: bool) -> None:
            self._is_busy = bool(self._reads)
            if is_current and not self._store.machine.users.enabled:
                self._count(1, size)
                self._respond([(request, answer)], begun_s)
            else:
                self._gather(request, answer, size)

        self._store.confirm(answer_now)

    def _is_special(self, metadata: Metadata) -> bool:
        store = self._store
        if store.machine.users.enabled or store.is_learner():
            return True
        return metadata.get(require_leader.KEY) == require_leader.WANTED and not store.leader_id()

    async def _read(self) -> None:
        reads, self._reads = self._reads, []
        begun_s = self._store.clock.monotonic()
        self._is_busy = len(reads) > 1
        self._count(len(reads), self._asked_bytes)
        self._asked_bytes = 0
        try:
            await self._store.read_barrier()
            if self._store.machine.users.enabled:
                raise errors.user_empty()  # they were switched on meanwhile
        except StoreError as error:
            for _, answer in reads:
                answer.set_exception(to_rpc(error))
            taken_s = self._store.clock.monotonic() - begun_s
            self._store.calls.unary[RANGE].ended(Code(error.code), taken_s, len(reads))
        else:
            self._respond(reads, begun_s)

    def _count(self, reads: int, size: int) -> None:
        counts = self._store.calls.unary[RANGE]
        counts.started += reads
        counts.received_bytes += size

    def _respond(self, reads: Sequence[tuple[pb.RangeRequest, Responder]], begun_s: float) -> None:
        counts, now, machine = self._store.calls.unary[RANGE], self._store.clock.monotonic, self._store.machine
        history, revision = machine.history, machine.history.revision
        header = machine.header(revision)
        good, sent_bytes = len(reads), 0
        for request, answer in reads:
            try:
                found = ranges.body(history, request, revision)
            except StoreError as error:
                answer.set_exception(to_rpc(error))
                counts.ended(Code(error.code), now() - begun_s)
                good -= 1
            else:
                answer.set_result(header + found)
                sent_bytes += len(found)
        counts.sent_bytes += sent_bytes + good * len(header)
        counts.ended(Code.OK, now() - begun_s, good)


class _Write:
    """Whom the store tells how a command ended."""

    __slots__ = ("_answer", "set_result")

    def __init__(self, answer: Responder) -> None:
        self._answer = answer
        self.set_result = answer.set_result

    def done(self) -> bool:
        """It is settled once and by the store only."""
        return False

    def set_exception(self, error: StoreError) -> None:
        self._answer.set_exception(to_rpc(error))
