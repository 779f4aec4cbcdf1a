"""Helpers for testing a `Feeder` that fills one watch cache from an etcd with two addresses."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable

from argosy.control_plane.apiserver.state.cache.feeder import Feeder
from argosy.control_plane.apiserver.state.cache.resource_cache import ResourceCache
from argosy.control_plane.apiserver.state.storage.encryption.transformer import Transformer
from argosy.control_plane.apiserver.state.storage.etcd import EtcdClient
from argosy.control_plane.apiserver.state.storage.store import Store
from argosy.etcd.local import LocalStore
from argosy.etcd.state.machine import Kind
from argosy.host import Host, SeededRng
from argosy.pb import etcd_pb2 as pb
from argosy.wire.memory import MemoryNetwork
from argosy.wire.rpc import Call, Methods
from tests.sim import virtual

PREFIX = "/registry/configmaps/"
RANGE = "/etcdserverpb.KV/Range"
MESSAGE = 100_000


def stored(name: str, size: int = 0) -> bytes:
    text = '{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"%s","namespace":"default"},"data":{"x":"%s"}}'
    return (text % (name, "x" * size)).encode()


class World:
    """An etcd served at `s1:1` and `s2:1`, and a `Feeder` that reads from it."""

    def __init__(self) -> None:
        self.host: Host = virtual.virtual_host(asyncio.get_running_loop(), 1)
        self.network = MemoryNetwork(SeededRng(2))
        self.local = LocalStore(self.host)
        self.store = Store(EtcdClient(self.network.host("api"), ["s1:1", "s2:1"]), Transformer(self.host))
        self.feeder = Feeder(self.store)
        self.cache = ResourceCache(PREFIX)
        self.feeder.add(self.cache)
        self.calls: list[str] = []
        self.overwhelming = 1000
        """Range requests with a limit above this never return."""
        self.meanwhile: Callable[[], Awaitable[None]] | None = None
        """A callback that runs once, between a read and its response."""

    async def serve(self, *, as_etcd: bool = False) -> None:
        """Start serving. With `as_etcd`, ignore `limit_bytes` as real etcd does."""
        methods = self.local.methods()

        async def range_(data: bytes, call: Call) -> bytes:
            self.calls.append(RANGE)
            request = pb.RangeRequest.FromString(data)
            if as_etcd:
                request.ClearField("limit_bytes")
            if request.limit > self.overwhelming:
                await asyncio.Event().wait()
            answer = await methods.unary[RANGE](request.SerializeToString(), call)
            meanwhile, self.meanwhile = self.meanwhile, None
            if meanwhile is not None:
                await meanwhile()
            return answer

        for name in ("s1", "s2"):
            await self.network.host(name).serve(
                f"{name}:1", Methods({**methods.unary, RANGE: range_}, methods.stream)
            )

    def put(self, name: str, size: int = 0) -> None:
        request = pb.PutRequest(key=f"{PREFIX}default/{name}".encode(), value=stored(name, size))
        self.local.apply(Kind.PUT, request.SerializeToString())

    def names(self) -> list[str]:
        return [entry.key.removeprefix("default/") for entry in self.cache.select()]

    async def until(self, *names: str) -> None:
        while self.names() != list(names):
            await asyncio.sleep(0.01)


@contextlib.asynccontextmanager
async def feeding(feeder: Feeder) -> AsyncIterator[None]:
    running = asyncio.create_task(feeder.run())
    try:
        async with asyncio.timeout(30):
            await feeder.ready.wait()
        yield
    finally:
        running.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await running
