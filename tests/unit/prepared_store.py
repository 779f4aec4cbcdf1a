"""Provide etcd stores preloaded with the API server's bootstrap objects, which makes it start much faster."""

from __future__ import annotations

import asyncio

from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.server import ApiServer
from argosy.etcd.local import InProcessEtcd
from argosy.host import Host, SeededRng
from argosy.objects import meta
from argosy.wire.memory import MemoryNetwork

STORE, API = "store:2379", "api:6444"


class PreparedStores:
    """A factory of identical preloaded stores."""

    def __init__(self) -> None:
        self._revision = 0
        self._versions: list[bytes] = []

    async def new(self, host: Host) -> InProcessEtcd:
        if not self._revision:
            history = (await _set_up(Host(host.clock, SeededRng("prepared"), host.disk))).state_machine.history
            self._revision, self._versions = history.revision, list(history.capture().versions())
        store = InProcessEtcd(host)
        store.state_machine.history.load(self._revision, 0, self._versions)
        store.watch_hub.dispatch_changes()
        return store


async def _set_up(host: Host) -> InProcessEtcd:
    """Run an API server with default options until it has bootstrapped, and return its store."""
    store, network = InProcessEtcd(host), MemoryNetwork(SeededRng("prepared"))
    await network.host("store").serve(STORE, store.methods())
    server = ApiServer(Config(etcd_servers=(STORE,), listen_grpc=(API,)), host, network.host("api"))
    running = asyncio.create_task(server.run())
    schemas = server.components.resources.require("flowcontrol.apiserver.k8s.io", "flowschemas").cache
    while not server.ready.is_set() or not all(meta.status(entry.obj) for entry in schemas.entries()):
        assert not running.done()
        await asyncio.sleep(0.01)
    server.stop()
    await running
    store.close()
    return store
