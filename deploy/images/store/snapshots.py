"""Adds layers to a running containerd's overlayfs snapshotter, and finds the directories of those that it has."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from argosy._base.host import RealRng
from argosy._base.pb import containerd_snapshots_pb2 as pb
from argosy._wire.http2.network import Http2Network
from argosy._wire.rpc import Code, RpcError
from argosy.deploy.images.ctr import Ctr, CtrError
from argosy.deploy.linux import time_limits

SNAPSHOTTER: Final = "overlayfs"
CALL_TIMEOUT_S: Final = 120.0
"""A commit measures the whole layer."""
_SERVICE: Final = "/containerd.services.snapshots.v1.Snapshots/"


@dataclass(frozen=True)
class Snapshotter:
    """Makes snapshots under a lease. Directories are paths in the node. Methods raise RpcError."""

    socket: str
    lease: str

    def has_layer(self, chain_id: str) -> bool:
        """Return whether a layer is unpacked."""
        try:
            self._call("Stat", pb.StatSnapshotRequest(snapshotter=SNAPSHOTTER, key=chain_id).SerializeToString())
        except RpcError as error:
            if error.code is not Code.NOT_FOUND:
                raise
            return False
        return True

    def prepare(self, chain_id: str, parent: str) -> str:
        """Begin a layer on top of `parent`, which may be empty, and return the directory to fill."""
        request = pb.PrepareSnapshotRequest(snapshotter=SNAPSHOTTER, key=self._key(chain_id), parent=parent)
        return _top_directory(self._call("Prepare", request.SerializeToString()), "upperdir=")

    def commit(self, chain_id: str) -> None:
        """Finish a prepared layer, which an import then need not unpack."""
        request = pb.CommitSnapshotRequest(snapshotter=SNAPSHOTTER, name=chain_id, key=self._key(chain_id))
        self._call("Commit", request.SerializeToString())

    def find_directory(self, chain_id: str) -> str:
        """Return the directory of an unpacked layer, which containerd keeps until the lease ends."""
        request = pb.ViewSnapshotRequest(snapshotter=SNAPSHOTTER, key=f"{self._key(chain_id)}-view", parent=chain_id)
        return _top_directory(self._call("View", request.SerializeToString()), "lowerdir=")

    def _key(self, chain_id: str) -> str:
        return f"{self.lease}-{chain_id}"

    def _call(self, method: str, request: bytes) -> bytes:
        async def call() -> bytes:
            channel = Http2Network().dial(f"unix:{self.socket}")
            metadata = {"containerd-namespace": "k8s.io", "containerd-lease": self.lease}
            try:
                timeout_s = time_limits.step_timeout_s(CALL_TIMEOUT_S)
                return await channel.unary(_SERVICE + method, request, timeout_s=timeout_s, metadata=metadata)
            finally:
                await channel.close()

        return asyncio.run(call())


@contextlib.contextmanager
def open_snapshotter(ctr: Ctr) -> Iterator[Snapshotter]:
    """Yield a snapshotter whose snapshots are collected after the block, unless an image needs them by then.

    Raises CtrError.
    """
    lease = f"argosy-link-{RealRng().token(6).hex()}"
    ctr.create_lease(lease)
    try:
        yield Snapshotter(ctr.socket, lease)
    finally:
        with contextlib.suppress(CtrError):  # The lease also expires.
            ctr.delete_lease(lease)


def _top_directory(response: bytes, option: str) -> str:
    """Return a mount's uppermost directory. containerd uses a bind mount where there is only one."""
    mount = pb.MountsResponse.FromString(response).mounts[0]
    given = (each.removeprefix(option).partition(":")[0] for each in mount.options if each.startswith(option))
    return next(given, mount.source)
