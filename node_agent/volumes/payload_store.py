"""Writes the files of configMap, secret, downwardAPI and projected volumes, which are all stored the same way."""

from __future__ import annotations

import os

from argosy.node_agent.volumes import atomic, mounts
from argosy.node_agent.volumes.source import Payload, VolumeContext


def write_volume_payload(context: VolumeContext, payload: Payload, *, in_memory: bool) -> str:
    """Write the payload and return the volume's path. `in_memory` keeps secrets off the disk. May raise OSError."""
    os.makedirs(context.path, mode=0o755, exist_ok=True)
    if in_memory and not os.path.ismount(context.path):
        mounts.mount_tmpfs(context.path)
    if (
        atomic.write_payload(context.path, payload, context.fs_group, context.clock.now())
        and context.fs_group is not None
    ):
        os.chown(context.path, -1, context.fs_group)
    return context.path
