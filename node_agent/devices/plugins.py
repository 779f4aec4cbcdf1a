"""Accepts device plugin registrations and tracks the devices that each plugin advertises.

A plugin registers by calling `device-plugins/kubelet.sock`, or by placing a socket in the plugin registry. A starting
kubelet removes all sockets in `device-plugins`, which signals plugins of the first kind to register again.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import stat
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from argosy import logs
from argosy.base.errors import message_of
from argosy.host import Clock
from argosy.node_agent.devices.inventory import Device
from argosy.node_agent.plugins.plugin import Plugin, PluginError
from argosy.node_agent.topology.hints import Unexpected
from argosy.tasks import background
from argosy.wire.rpc import Call, Code, Methods, Network, RpcError

if TYPE_CHECKING:
    from argosy.node_agent.devices.plugin_client import PluginClient

log = logs.get("node_agent.devices.plugins")

TYPE: Final = "DevicePlugin"
VERSION: Final = "v1beta1"
GRACE_S: Final = 300.0
"""How long a resource keeps its capacity, with nothing allocatable, after its plugin has gone."""


@dataclass
class Source:
    """The plugin and devices behind one resource."""

    devices: dict[str, Device] = field(default_factory=dict)
    """The devices by ID, as the plugin last reported them."""
    client: PluginClient | None = None
    gone_at: float = 0.0
    """The monotonic time at which the plugin disconnected. Meaningless while there is a client."""

    @property
    def usable(self) -> dict[str, Device]:
        """The healthy devices, or none while the plugin is disconnected."""
        return {name: device for name, device in self.devices.items() if device.healthy and self.client is not None}


class DevicePlugins:
    """The node's device plugins. It is also the registry's handler for the plugin type DevicePlugin."""

    def __init__(self, folder: str, network: Network, clock: Clock, changed: Callable[[str], None]) -> None:
        """Start with no plugins. `changed` is called with a resource's name when its plugin or devices change."""
        self._folder = folder
        self._network = network
        self._clock = clock
        self._changed = changed
        self.sources: dict[str, Source] = {}
        self.registrations: Counter[tuple[str]] = Counter()
        self._following: dict[str, asyncio.Task[None]] = {}

    def expect(self, resource: str) -> None:
        """Remember a resource from the checkpoint, so that pods do not run without it while its plugin is
        disconnected.
        """
        self.sources.setdefault(resource, Source(gone_at=self._clock.monotonic()))

    def has_expired(self, resource: str) -> bool:
        source = self.sources[resource]
        return source.client is None and self._clock.monotonic() - source.gone_at > GRACE_S

    async def run(self) -> None:
        """Serve registrations until cancelled. Raises OSError if the socket cannot be created."""
        try:
            os.makedirs(self._folder, mode=0o750, exist_ok=True)
            _remove_sockets(self._folder)
            methods = Methods({"/v1beta1.Registration/Register": self._register_by_call})
            server = await self._network.serve(f"unix:{self._folder}/kubelet.sock", methods)
            try:
                await asyncio.Event().wait()
            finally:
                await server.stop(0)
        finally:
            for task in self._following.values():
                task.cancel()
            await asyncio.gather(*self._following.values(), return_exceptions=True)

    async def _register_by_call(self, message: bytes, _call: Call) -> bytes:
        from argosy.pb.device_plugin_pb2 import RegisterRequest

        request = RegisterRequest.FromString(message)
        plugin = Plugin(TYPE, request.resource_name, f"{self._folder}/{request.endpoint}", (request.version,))
        try:
            self.validate(plugin)
            await self.register(plugin)
        except PluginError as error:
            log.warning("cannot register device plugin", resource=plugin.name, error=error)
            raise RpcError(Code.UNKNOWN, str(error)) from None
        return b""

    def validate(self, plugin: Plugin) -> None:
        from argosy.kinds.resource_lists import is_extended

        if VERSION not in plugin.versions:
            raise PluginError(
                f'requested API version "{", ".join(plugin.versions)}" is not supported by kubelet. '
                f'Supported version is ["{VERSION}"]'
            )
        if not is_extended(plugin.name):
            raise PluginError(f'the ResourceName "{plugin.name}" is invalid')

    async def register(self, plugin: Plugin) -> None:
        """Connect to a plugin, replacing any earlier one for the same resource."""
        from argosy.node_agent.devices.plugin_client import PluginClient

        self.registrations[(plugin.name,)] += 1
        client = PluginClient(self._network.dial(f"unix:{plugin.endpoint}"), plugin.endpoint)
        async with contextlib.AsyncExitStack() as undo:
            undo.push_async_callback(client.close)
            try:
                await client.connect()
            except Unexpected as error:
                raise PluginError(error.cause) from None
            undo.pop_all()
        source = self.sources.setdefault(plugin.name, Source())
        source.client = client
        if plugin.name in self._following:
            self._following[plugin.name].cancel()
        following = self._follow(plugin.name, source, client)
        self._following[plugin.name] = background.spawn(following, f"devices {plugin.name}")
        log.info("device plugin registered", resource=plugin.name, endpoint=plugin.endpoint)

    async def deregister(self, plugin: Plugin) -> None:
        source = self.sources.get(plugin.name)
        if source is not None and source.client is not None and source.client.endpoint == plugin.endpoint:
            self._following[plugin.name].cancel()
            self._lose(plugin.name, source, "its socket was removed")

    async def _follow(self, resource: str, source: Source, client: PluginClient) -> None:
        """Track the plugin's device list. As upstream, an ended stream is not reopened: the plugin must register
        again.
        """
        try:
            async for source.devices in client.lists():
                self._changed(resource)
            self._lose(resource, source, "it closed the ListAndWatch stream")
        except Unexpected as error:
            self._lose(resource, source, error.cause)
        except Exception as error:  # Devices that are no longer tracked must not stay allocatable.
            self._lose(resource, source, message_of(error))
            raise
        finally:
            await client.close()

    def _lose(self, resource: str, source: Source, why: str) -> None:
        log.warning("device plugin disconnected", resource=resource, why=why)
        source.client, source.gone_at = None, self._clock.monotonic()
        self._changed(resource)


def _remove_sockets(folder: str) -> None:
    for name in os.listdir(folder):
        with contextlib.suppress(FileNotFoundError):
            if stat.S_ISSOCK(os.stat(f"{folder}/{name}").st_mode):
                os.unlink(f"{folder}/{name}")
