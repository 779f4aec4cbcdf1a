"""The gRPC client for one device plugin, and the translation of its responses into container config.

Imported only when the first plugin registers, because most nodes never need these protobuf messages.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable, Sequence
from dataclasses import replace
from typing import Final, TypeVar

from google.protobuf.message import DecodeError, Message

from argosy.node_agent.devices.inventory import Choice, Device
from argosy.node_agent.runtime import interface as rt
from argosy.node_agent.topology.hints import Unexpected
from argosy.pb import device_plugin_pb2 as pb
from argosy.wire.rpc import Channel, Code, RpcError

SERVICE: Final = "/v1beta1.DevicePlugin/"
CALL_S: Final = 30.0
CONNECT_TRIES: Final = 50
CONNECT_PAUSE_S: Final = 0.2
"""The delay between connection attempts. A plugin may register just before it starts listening."""

M = TypeVar("M", bound=Message)


class PluginClient:
    """A client for one device plugin. Failed calls raise Unexpected with the plugin's error message."""

    def __init__(self, channel: Channel, endpoint: str) -> None:
        self.endpoint = endpoint
        self._channel = channel
        self._options = pb.DevicePluginOptions()

    async def connect(self) -> None:
        for left in reversed(range(CONNECT_TRIES)):
            try:
                self._options = await self._ask("GetDevicePluginOptions", pb.Empty(), pb.DevicePluginOptions)
                return
            except RpcError as error:
                if error.code is not Code.UNAVAILABLE or not left:
                    raise Unexpected(f"failed to get device plugin options: {_said(error)}") from None
            await asyncio.sleep(CONNECT_PAUSE_S)

    async def close(self) -> None:
        await self._channel.close()

    async def lists(self) -> AsyncIterator[dict[str, Device]]:
        """Yield all of the plugin's devices by ID on every ListAndWatch update."""
        try:
            async for message in self._channel.stream(SERVICE + "ListAndWatch", b""):
                yield {
                    item.ID: Device(item.health == "Healthy", frozenset(node.ID for node in item.topology.nodes))
                    for item in pb.ListAndWatchResponse.FromString(message).devices
                }
        except (RpcError, DecodeError) as error:
            raise Unexpected(str(error)) from None

    async def settle(self, choice: Choice) -> list[str]:
        """Return the final device selection, using the plugin's preferred allocation if it offers one."""
        if not choice.is_open or not self._options.get_preferred_allocation_available:
            return choice.settled()
        wanted = pb.ContainerPreferredAllocationRequest(
            available_deviceIDs=(*choice.certain, *choice.candidates),
            must_include_deviceIDs=choice.certain,
            allocation_size=choice.count,
        )
        request = pb.PreferredAllocationRequest(container_requests=[wanted])
        try:
            answer = await self._ask("GetPreferredAllocation", request, pb.PreferredAllocationResponse)
        except RpcError as error:
            raise Unexpected(f"device plugin GetPreferredAllocation rpc failed with err: {_said(error)}") from None
        return choice.settled(name for each in answer.container_responses[:1] for name in each.deviceIDs)

    async def allocate(self, ids: Iterable[str]) -> bytes:
        """Call Allocate and return the serialized ContainerAllocateResponse."""
        request = pb.AllocateRequest(container_requests=[pb.ContainerAllocateRequest(devices_ids=ids)])
        try:
            answer = await self._ask("Allocate", request, pb.AllocateResponse)
        except RpcError as error:
            raise Unexpected(_said(error)) from None
        if not answer.container_responses:
            raise Unexpected("no containers return in allocation response")
        return answer.container_responses[0].SerializeToString()

    async def pre_start(self, ids: Iterable[str]) -> None:
        if not self._options.pre_start_required:
            return
        request = pb.PreStartContainerRequest(devices_ids=ids)
        try:
            await self._ask("PreStartContainer", request, pb.PreStartContainerResponse)
        except RpcError as error:
            raise Unexpected(f"device plugin PreStartContainer rpc failed with err: {_said(error)}") from None

    async def _ask(self, method: str, request: Message, answer: type[M]) -> M:
        """Make a unary call and decode the response. Raises RpcError on failure."""
        received = await self._channel.unary(SERVICE + method, request.SerializeToString(), timeout_s=CALL_S)
        try:
            return answer.FromString(received)
        except DecodeError as error:
            raise RpcError(Code.INTERNAL, f"cannot decode the device plugin's response: {error}") from None


def _said(error: RpcError) -> str:
    """Format the error as Go's gRPC does, since that is the text people search for."""
    return f"rpc error: code = {error.code.name.title().replace('_', '')} desc = {error.message}"


def environment(answers: Sequence[bytes]) -> dict[str, str]:
    """Return the environment variables from Allocate responses. On a conflict, the first plugin wins."""
    found = map(pb.ContainerAllocateResponse.FromString, reversed(answers))
    return {name: answer.envs[name] for answer in found for name in sorted(answer.envs)}


def equipped(config: rt.ContainerConfig, answers: Sequence[bytes]) -> rt.ContainerConfig:
    """Return the config with the plugins' mounts, device nodes, CDI names and annotations added.

    On a conflict, the container's own setting wins, then the first plugin's.
    """
    mounts = {mount.container_path: mount for mount in config.mounts}
    devices = {device.container_path: device for device in config.devices}
    names, annotations = list(config.cdi_devices), dict(config.annotations)
    for answer in map(pb.ContainerAllocateResponse.FromString, answers):
        for mount in answer.mounts:
            mounts.setdefault(mount.container_path, rt.Mount(mount.container_path, mount.host_path, mount.read_only))
        for node in answer.devices:
            devices.setdefault(node.container_path, rt.Device(node.container_path, node.host_path, node.permissions))
        names += [device.name for device in answer.cdi_devices]
        annotations = {**answer.annotations, **annotations}
    return replace(
        config,
        mounts=list(mounts.values()),
        devices=list(devices.values()),
        cdi_devices=list(dict.fromkeys(names)),
        annotations=annotations,
    )
