"""Tests for image volumes backed by containerd snapshots, and for the error with other runtimes."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest

from argosy.node_agent.runtime.cri import CriRuntime
from argosy.node_agent.runtime.interface import UNSUPPORTED, FilesystemMount, RuntimeFailure
from argosy.pb import containerd_snapshots_pb2 as snapshots_pb
from argosy.pb import cri_pb2 as pb
from argosy.wire.rpc import Code, Metadata, RpcError
from tests.scene import scene, virtual_time

SNAPSHOTTER_DIR = "/var/lib/containerd/io.containerd.snapshotter.v1.overlayfs"


class FakeContainerd:
    """A fake channel to a containerd that has one image."""

    def __init__(self, info: str = '{"chainID": "sha256:top"}') -> None:
        self._info = info
        self.views: dict[str, tuple[str, dict[str, str]]] = {}
        """The parent layer and labels of each snapshot view, by key."""

    async def unary(
        self, method: str, request: bytes, *, timeout_s: float | None = None, metadata: Metadata | None = None
    ) -> bytes:
        name = method.rpartition("/")[2]
        if name == "ImageStatus":
            assert pb.ImageStatusRequest.FromString(request).verbose
            return bytes(pb.ImageStatusResponse(info={"info": self._info}).SerializeToString())
        if name == "ImageFsInfo":
            usage = pb.FilesystemUsage(fs_id=pb.FilesystemIdentifier(mountpoint=SNAPSHOTTER_DIR))
            return bytes(pb.ImageFsInfoResponse(image_filesystems=[usage]).SerializeToString())
        assert metadata == {"containerd-namespace": "k8s.io"}
        asked = snapshots_pb.ViewSnapshotRequest.FromString(request)
        assert asked.snapshotter == "overlayfs"
        if name == "View":
            if asked.key in self.views:
                raise RpcError(Code.ALREADY_EXISTS, "snapshot exists")
            self.views[asked.key] = (asked.parent, dict(asked.labels))
        if name == "Remove":
            del self.views[asked.key]
            return b""
        files = snapshots_pb.FileSystem(type="overlay", source="overlay", options=["lowerdir=/1:/2"])
        return bytes(snapshots_pb.MountsResponse(mounts=[files]).SerializeToString())

    async def stream(
        self, method: str, requests: bytes | AsyncIterator[bytes], *, metadata: Metadata | None = None
    ) -> AsyncIterator[bytes]:
        assert isinstance(requests, bytes)
        (query,) = snapshots_pb.ListSnapshotsRequest.FromString(requests).filters
        label, _, value = query.removeprefix("labels.").partition("==")
        found = [key for key, (_, labels) in self.views.items() if labels[label.strip('"')] == value]
        yield snapshots_pb.ListSnapshotsResponse(
            info=[snapshots_pb.Snapshot(name=key) for key in found]
        ).SerializeToString()

    async def close(self) -> None: ...


@scene(virtual_time)
async def test_image_volume_snapshot_lasts_until_the_pod_is_removed() -> None:
    containerd = FakeContainerd()
    runtime = CriRuntime(containerd)
    files = FilesystemMount("overlay", "overlay", ("lowerdir=/1:/2",))
    assert await runtime.prepare_image_volume("sha256:a", "uid-1", "files") == files
    assert await runtime.prepare_image_volume("sha256:a", "uid-1", "files") == files, "a container that starts again"
    await runtime.prepare_image_volume("sha256:a", "uid-2", "files")
    (layer, labels), _ = containerd.views.values()
    assert layer == "sha256:top" and "containerd.io/gc.root" in labels, "containerd keeps it"
    await runtime.release_image_volumes("uid-1")
    assert [labels["argosy.dev/pod-uid"] for _, labels in containerd.views.values()] == ["uid-2"]
    await runtime.release_image_volumes("uid-1")


@scene(virtual_time)
async def test_image_volumes_are_unsupported_on_other_runtimes() -> None:
    with pytest.raises(RuntimeFailure, match="does not mount images") as caught:
        await CriRuntime(FakeContainerd(info="")).prepare_image_volume("sha256:a", "uid-1", "files")
    assert caught.value.reason == UNSUPPORTED
