"""A small CSI driver with the Node and registration services. Volumes are directories, or files for block devices.

Unit tests run it in their own event loop, where it mounts nothing. Run as a program on a node, it makes real bind
mounts: `python csi_driver.py KUBELET_DIR DATA_DIR`. It rejects calls that are not in the order that CSI requires.
"""

import asyncio
import contextlib
import os
import re
import subprocess
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from argosy._base.pb import csi_pb2 as pb
from argosy._base.pb import plugin_registration_pb2 as registration
from argosy._wire.http2.network import Http2Network
from argosy._wire.rpc import Call, Code, Methods, RpcError

NAME = "folders.csi.example.com"
ZONE = f"{NAME}/zone"
OTHER_CALLS = ("GetInfo", "GetCapabilities", "GetVolumeStats", "ExpandVolume")
MOUNT_CALLS = ("StageVolume", "UnstageVolume", "PublishVolume", "UnpublishVolume")


class DirectoryDriver:
    def __init__(self, data: Path | None = None) -> None:
        """Create a driver that keeps its volumes in `data`. If `data` is None, it mounts nothing."""
        self._data = data
        self.abilities = {"STAGE_UNSTAGE_VOLUME", "GET_VOLUME_STATS", "EXPAND_VOLUME"}
        self.info = pb.NodeGetInfoResponse(node_id="id-1", accessible_topology=pb.Topology(segments={ZONE: "a"}))
        self.staged: dict[str, str] = {}
        """The staging path of each volume ID."""
        self.published: dict[str, str] = {}
        """The volume ID at each target path."""
        self.sizes: dict[str, int] = {}
        self.requests: list[tuple[str, Any]] = []
        self.failing: dict[str, Code] = {}
        """The error code to return for each failing call, such as `StageVolume`."""
        self.held: dict[str, asyncio.Event] = {}
        """Calls that wait until their event is set."""

    def asked(self, call: str) -> list[Any]:
        return [request for name, request in self.requests if name == call]

    def history(self) -> list[str]:
        """Return the stage and publish operations requested, and their reverses, without consecutive duplicates."""
        names = [name.removesuffix("Volume") for name, _ in self.requests if name in MOUNT_CALLS]
        return [name for index, name in enumerate(names) if names[index - 1 : index] != [name]]

    def methods(self) -> Methods:
        async def info(_body: bytes, _call: Call) -> bytes:
            return registration.PluginInfo(
                type="CSIPlugin", name=NAME, supported_versions=["1.0.0"]
            ).SerializeToString()

        async def status(_body: bytes, _call: Call) -> bytes:
            return b""

        unary = {f"/csi.v1.Node/Node{name}": self._method(name) for name in (*OTHER_CALLS, *MOUNT_CALLS)}
        service = "/pluginregistration.Registration/"
        return Methods({**unary, service + "GetInfo": info, service + "NotifyRegistrationStatus": status})

    def _method(self, name: str) -> Callable[[bytes, Call], Awaitable[bytes]]:
        async def answer(body: bytes, _call: Call) -> bytes:
            request = getattr(pb, f"Node{name}Request").FromString(body)
            self.requests.append((name, request))
            if name in self.held:
                await self.held[name].wait()
            if name in self.failing:
                raise RpcError(self.failing[name], "told to fail")
            result = getattr(self, re.sub("([A-Z])", r"_\1", name).lower())(request)
            return result.SerializeToString() if result is not None else b""

        return answer

    def _get_info(self, _request: Any) -> Any:
        return self.info

    def _get_capabilities(self, _request: Any) -> Any:
        return pb.NodeGetCapabilitiesResponse(capabilities=[{"rpc": {"type": name}} for name in self.abilities])

    def _stage_volume(self, request: Any) -> None:
        _need(os.path.isdir(request.staging_target_path), "the staging path is missing")
        self.staged[request.volume_id] = request.staging_target_path

    def _unstage_volume(self, request: Any) -> None:
        _need(request.volume_id not in self.published.values(), "it is still published")
        self.staged.pop(request.volume_id, None)

    def _publish_volume(self, request: Any) -> None:
        target, is_block = Path(request.target_path), request.volume_capability.HasField("block")
        _need(request.staging_target_path == self.staged.get(request.volume_id, ""), "it is not staged there")
        target.touch() if is_block else target.mkdir(exist_ok=True)
        if self._data is not None and subprocess.run(["mountpoint", "-q", target], check=False).returncode:
            source = self._data / request.volume_id
            if not source.exists():
                source.mkdir(parents=True)
            subprocess.run(["mount", "--bind", source, target], check=True)
        self.published[request.target_path] = request.volume_id

    def _unpublish_volume(self, request: Any) -> None:
        if self._data is not None:
            subprocess.run(["umount", "--quiet", request.target_path], check=False)
        self.published.pop(request.target_path, None)

    def _expand_volume(self, request: Any) -> None:
        _need(request.volume_path in self.published, "it is not published there")
        self.sizes[request.volume_id] = request.capacity_range.required_bytes

    def _get_volume_stats(self, request: Any) -> Any:
        total = self.sizes.get(request.volume_id, 1 << 20)
        size = pb.VolumeUsage(unit=pb.VolumeUsage.BYTES, total=total, used=4096, available=total - 4096)
        return pb.NodeGetVolumeStatsResponse(usage=[size])


def _need(holds: bool, otherwise: str) -> None:
    if not holds:
        raise RpcError(Code.FAILED_PRECONDITION, otherwise)


async def serve(kubelet: str, data: str) -> None:
    socket = f"{kubelet}/plugins_registry/{NAME}.sock"
    with contextlib.suppress(FileNotFoundError):
        os.unlink(socket)
    await Http2Network().serve(f"unix:{socket}", DirectoryDriver(Path(data)).methods())
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(serve(*sys.argv[1:]))
