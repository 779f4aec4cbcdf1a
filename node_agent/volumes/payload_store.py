"""Writes the files of configMap, secret, downwardAPI and projected volumes, which are all stored the same way."""

from __future__ import annotations

import os

from argosy.node_agent.volumes import atomic, mounts
from argosy.node_agent.volumes.source import Payload, Setting


def store(setting: Setting, payload: Payload, *, in_memory: bool) -> str:
    """Write the payload and return the volume's path. `in_memory` keeps secrets off the disk. May raise OSError."""
    os.makedirs(setting.path, mode=0o755, exist_ok=True)
    if in_memory and not os.path.ismount(setting.path):
        mounts.tmpfs(setting.path)
    if atomic.write(setting.path, payload, setting.fs_group, setting.clock.now()) and setting.fs_group is not None:
        os.chown(setting.path, -1, setting.fs_group)
    return setting.path
