"""Tests for registering, removing and replacing kubelet plugins on real sockets."""

import asyncio
import contextlib
import tempfile
from pathlib import Path

import pytest

from argosy._base.pb import plugin_registration_pb2 as pb
from argosy._wire.http2.network import Http2Network
from argosy._wire.rpc import Call, Methods, Server
from argosy.node_agent.plugins import directory_watch
from argosy.node_agent.plugins.plugin import PluginError, PluginInfo
from argosy.node_agent.plugins.registry import PluginRegistry
from tests.support.scene import scene
from tests.support.waiting import wait_until


class Node:
    """A plugin registry and its handler for the type `Known`, recording the statuses sent to plugins."""

    def __init__(self, root: str) -> None:
        self.folder = Path(root, "plugins_registry")
        self.registry = PluginRegistry(root, Http2Network())
        self.registry.add_handler("Known", lambda: self)
        self.history: list[str] = []
        self.plugins: dict[str, PluginInfo] = {}
        self.told: list[str] = []
        self.failures = 0
        self.servers: list[Server] = []

    def validate(self, plugin: PluginInfo) -> None:
        if not plugin.versions:
            raise PluginError("no versions")

    async def register(self, plugin: PluginInfo) -> None:
        if plugin.name == "hangs":
            await asyncio.Event().wait()
        if self.failures:
            self.failures -= 1
            raise PluginError("not now")
        self.plugins[plugin.name] = plugin
        self.history.append(f"+{plugin.name}")

    async def deregister(self, plugin: PluginInfo) -> None:
        self.history.append(f"-{plugin.name}")

    async def serve(self, socket: str, name: str, type_: str = "Known", versions: tuple[str, ...] = ("1",)) -> Path:
        async def info(_body: bytes, _call: Call) -> bytes:
            return pb.PluginInfo(type=type_, name=name, supported_versions=versions).SerializeToString()

        async def status(body: bytes, _call: Call) -> bytes:
            found = pb.RegistrationStatus.FromString(body)
            self.told.append("registered" if found.plugin_registered else found.error)
            return b""

        path, service = self.folder / socket, "/pluginregistration.Registration/"
        path.parent.mkdir(parents=True, exist_ok=True)
        methods = Methods({service + "GetInfo": info, service + "NotifyRegistrationStatus": status})
        self.servers.append(await Http2Network().serve(f"unix:{path}", methods))
        return path


def run_with_registry(test) -> None:
    async def main(node: Node) -> None:
        running = asyncio.create_task(node.registry.run())
        try:
            await asyncio.wait_for(test(node), 30)
        finally:
            running.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await running
            for server in node.servers:
                await server.stop(0)

    with tempfile.TemporaryDirectory() as root:  # pytest's paths are too long for a socket
        asyncio.run(main(Node(root)))


@scene(run_with_registry)
async def test_a_plugin_is_registered_while_its_socket_is_there(node):
    await wait_until(node.folder.exists)
    await node.serve(".hidden.sock", "hidden")
    path = await node.serve("below/a.sock", "a")
    await wait_until(lambda: node.told)
    assert node.plugins == {"a": PluginInfo("Known", "a", str(path), ("1",))}
    path.unlink()
    await wait_until(lambda: len(node.history) == 2)
    assert (node.history, node.told) == (["+a", "-a"], ["registered"])


@scene(run_with_registry)
async def test_replaced_plugin_is_deregistered_before_its_successor_registers(node):
    path = await node.serve("a.sock", "old")
    await wait_until(lambda: node.told)
    (await node.serve(".new.sock", "new")).rename(path)
    await wait_until(lambda: len(node.told) == 2)
    assert node.history == ["+old", "-old", "+new"]


@pytest.mark.parametrize(
    ("type_", "versions", "words"),
    [
        ("Other", ("1",), "no handler registered for plugin type: Other"),
        ("Known", (), "validation failed with err: no"),
    ],
)
@scene(run_with_registry)
async def test_rejected_plugin_is_notified_of_the_reason(node, *, type_, versions, words):
    await node.serve("a.sock", "a", type_, versions)
    await wait_until(lambda: node.told)
    assert words in node.told[0]
    assert not node.history


@scene(run_with_registry)
async def test_failed_registration_is_retried_and_a_hung_one_blocks_no_other(node):
    node.failures = 2
    await node.serve("0.sock", "hangs")
    await node.serve("a.sock", "a")
    await wait_until(lambda: len(node.told) == 3)
    failed = "RegisterPlugin error -- plugin registration failed with err: not now"
    assert (node.told, node.history) == ([failed, failed, "registered"], ["+a"])


@scene(run_with_registry)
async def test_without_inotify_the_folder_is_polled(node, *, monkeypatch):
    monkeypatch.setattr(directory_watch.libc, "inotify_add_watch", lambda *_: -1)
    monkeypatch.setattr(directory_watch, "POLL_INTERVAL_S", 0.01)
    await wait_until(node.folder.exists)
    await node.serve("below/a.sock", "a")
    await wait_until(lambda: node.told == ["registered"])
