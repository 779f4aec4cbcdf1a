"""A whole kubelet with real directories, a fake runtime and a CSI driver, in virtual time."""

import asyncio
import dataclasses
import tempfile
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any
from unittest import mock

from argosy._base.host import SeededRng
from argosy._base.tasks import bounded_io
from argosy._faults.simulation.core import virtual
from argosy._kube.objects import conditions, meta, storage
from argosy._kube.objects.types import JsonObject
from argosy._wire.memory import MemoryNetwork
from argosy.node_agent.agent import NodeAgent
from argosy.node_agent.hollow.hollow_agent import build_hollow_config, build_hollow_kubelet
from argosy.node_agent.plugins.handshake import register_plugin
from argosy.node_agent.plugins.registry import PluginRegistry
from argosy.node_agent.volumes.csi import manager as csi_manager
from argosy.node_agent.volumes.csi.source import LazyCsiManager
from argosy.node_agent.volumes.node_volumes import NodeVolumes
from tests.support.csi_driver import NAME, DirectoryDriver
from tests.unit.node_agent.node_world import NODE, NodeApi, World, make_pod

SOCKET = "/driver.sock"
UNIQUE_VOLUME_NAME = storage.unique_volume_name(NAME, "vol-1")
PVCS, PVS = "persistentvolumeclaims", "persistentvolumes"


class CsiWorld(World):
    root: Path
    network: Any
    driver: DirectoryDriver

    def start(self, **changes: Any) -> NodeAgent:
        root, config = str(self.root), build_hollow_config(NODE, "10.77.3.1", **changes)
        self.registry = PluginRegistry(root, self.network)
        self.registry.run = asyncio.Event().wait  # there are no sockets here; `register` simulates one
        hollow = build_hollow_kubelet(NODE, "10.77.3.1", self.host, self.client, self.runtime, config=config).machine

        def volumes_of(objects, links):
            csi = LazyCsiManager(root, links, self.registry, hollow.metrics)
            return NodeVolumes(root, objects, self.host.clock, hollow.metrics, csi, links)

        self.agent = NodeAgent(
            config,
            self.host,
            self.client,
            dataclasses.replace(hollow, volumes_factory=volumes_of, plugins=self.registry),
        )
        self._task = asyncio.get_running_loop().create_task(self.agent.run())
        return self.agent

    async def register(self) -> None:
        channel = self.network.dial(f"unix:{SOCKET}")
        self.plugin, self.handler = await register_plugin(channel, SOCKET, self.registry._handler)

    async def deregister(self) -> None:
        await self.handler.deregister(self.plugin)

    def describe(self, **spec: Any) -> None:
        self.api.put("csidrivers", {"metadata": {"name": NAME}, "spec": {"attachRequired": False, **spec}})

    def claim(self, csi: JsonObject | None = None, **spec: Any) -> None:
        """Create the PVC `data`, bound to the PV `pv-1`."""
        size, modes = {"storage": "1Gi"}, spec.setdefault("accessModes", ["ReadWriteOnce"])
        made = self.api.put(PVCS, {
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data", "namespace": "default"},
            "spec": {"volumeName": "pv-1", "accessModes": modes, "resources": {"requests": size}},
            "status": {"phase": "Bound", "capacity": size},
        })  # fmt: skip
        reference = {"namespace": "default", "name": "data", "uid": meta.uid(made)}
        source = {"driver": NAME, "volumeHandle": "vol-1", **(csi or {})}
        volume = {"csi": source, "claimRef": reference, "capacity": size, **spec}
        self.api.put(PVS, {"metadata": {"name": "pv-1"}, "spec": volume})

    def add_pod(self, name: str = "web", source: JsonObject | None = None, use: Any = None, **spec: Any) -> str:
        """Add a pod with the volume `v` and return its UID."""
        use = {"volumeMounts": [{"name": "v", "mountPath": "/v"}]} if use is None else use
        volume = {"name": "v", **(source or {"persistentVolumeClaim": {"claimName": "data"}})}
        pod = make_pod(name, volumes=[volume], containers=[{"name": "main", "image": "busybox:1", **use}], **spec)
        return meta.uid(self.api.put("pods", pod))

    async def run_pod(self, name: str = "web", source: JsonObject | None = None, use: Any = None, **spec: Any) -> str:
        uid = self.add_pod(name, source, use, **spec)
        await self.wait_for_ready(f"default/{name}")
        return uid

    async def end_pod(self, name: str = "web") -> None:
        await self.delete(name, 1)
        await self.wait_until(lambda: self.pod(f"default/{name}") is None)

    async def told(self, reason: str, words: str, limit_s: float = 60.0) -> None:
        await self.wait_until(lambda: any(words in message for message in self.events(reason)), limit_s)

    def attachment(self, **status: Any) -> None:
        name = storage.attachment_name(NAME, "vol-1", NODE)
        self.api.put("volumeattachments", {"metadata": {"name": name}, "status": status})
        if status.get("attached"):
            self.api.change(
                "nodes", NODE, {"status": {"volumesAttached": [{"name": UNIQUE_VOLUME_NAME, "devicePath": ""}]}}
            )

    def in_use(self) -> list[str]:
        return meta.status(self.api.one("nodes", NODE)).get("volumesInUse") or []

    def left(self) -> list[str]:
        """Return the files and symlinks left in the kubelet's directory."""
        found = [path for path in self.root.rglob("*") if path.is_symlink() or not path.is_dir()]
        return sorted(str(path.relative_to(self.root)) for path in found)


async def _at_once(call: Callable[..., Any], *arguments: Any) -> Any:
    return call(*arguments)


def run_with_driver(test: Callable[[CsiWorld], Awaitable[None]], *, registered: bool = True) -> None:
    """Run `test` on a Ready node with a CSI driver whose volumes need no attachment."""

    async def main(root: str) -> None:
        host = virtual.virtual_host(asyncio.get_running_loop(), "node")
        network, api = MemoryNetwork(SeededRng(1)).host("node"), NodeApi(host)
        world = CsiWorld(host, api, await api.client(network))
        world.root, world.network, world.driver = Path(root), network, DirectoryDriver()
        await network.serve(f"unix:{SOCKET}", world.driver.methods())
        world.describe()
        with (
            mock.patch.object(asyncio, "to_thread", _at_once),
            mock.patch.object(bounded_io, "_start_thread", lambda run, _path: run()),
            mock.patch.object(csi_manager, "is_mount_point", lambda path: path in world.driver.published),
        ):
            try:
                world.start()
                await world.wait_until(lambda: conditions.is_true(api.one("nodes", NODE) or {}, "Ready"))
                if registered:
                    await world.register()
                await test(world)
            finally:
                await world.stop()

    with tempfile.TemporaryDirectory() as root:
        virtual.run(main(root))
