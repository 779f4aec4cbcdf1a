"""Tests for what a writer reports when etcd's response to its transaction is lost."""

import asyncio
from collections.abc import Callable

import pytest

from argosy.control_plane.apiserver.state.storage.at_most_once import AtMostOnceWriter
from argosy.control_plane.apiserver.state.storage.etcd import EtcdClient
from argosy.control_plane.apiserver.state.storage.write_tags import WriteTags
from argosy.etcd.local import InProcessEtcd
from argosy.host import SeededRng
from argosy.objects.errors import ApiError
from argosy.pb import etcd_pb2 as pb
from argosy.simulation.core.virtual import virtual_host
from argosy.wire.memory import MemoryNetwork
from argosy.wire.rpc import Code, Methods, RpcError
from tests.scene import scene, virtual_time

TXN, WATCH = "/etcdserverpb.KV/Txn", "/etcdserverpb.Watch/Watch"
KEY = b"/registry/configmaps/default/a"


class LossyEtcd:
    """An etcd that can lose its next response, and a writer that uses it."""

    def __init__(self) -> None:
        self._host = virtual_host(asyncio.get_running_loop(), 1)
        self._network = MemoryNetwork(SeededRng(1))
        self.restore_empty()
        self.loses_response = False
        self.before_write: Callable[[], None] = lambda: None
        """What happens just before the write whose response is lost."""
        self.writer = AtMostOnceWriter(EtcdClient(self._network.host("api"), ["etcd:1"]), WriteTags("api"))

    async def serve(self) -> "LossyEtcd":
        await self._network.host("etcd").serve("etcd:1", Methods({TXN: self._txn}, {WATCH: self._watch}))
        return self

    def restore_empty(self) -> None:
        self.local = InProcessEtcd(self._host)
        self._methods = self.local.methods()

    async def _txn(self, request, call):
        is_lost, self.loses_response = self.loses_response, False
        if is_lost:
            self.before_write()
        response = await self._methods.unary[TXN](request, call)
        if is_lost:
            raise RpcError(Code.UNAVAILABLE, "the connection was reset")
        return response

    def _watch(self, requests, call):
        return self._methods.stream[WATCH](requests, call)

    async def put(self, key: bytes, value: bytes, revision: int = 0) -> int:
        """Write a key if it has this revision, or create it if that is 0."""
        request = pb.TxnRequest()
        request.compare.add(key=key, target=pb.Compare.MOD, result=pb.Compare.EQUAL, mod_revision=revision)
        request.success.add(request_put=pb.PutRequest(key=key, value=value))
        return await self.writer.commit(request, requires_absence=not revision)


@scene(virtual_time)
async def test_outcome_is_unknown_if_etcd_was_restored_meanwhile() -> None:
    """The write lands below the revision at which the search begins, so it would be reported as a conflict."""
    etcd = await LossyEtcd().serve()
    for number in range(5):
        await etcd.put(b"/registry/other/%d" % number, b"{}")
    etcd.loses_response, etcd.before_write = True, etcd.restore_empty
    with pytest.raises(ApiError, match="restored from a snapshot; the write may have been applied") as raised:
        await etcd.put(KEY, b"{}")
    assert raised.value.code == 504
    assert KEY in etcd.local.state_machine.history.current
