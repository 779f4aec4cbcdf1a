"""Gives a volume's files to the pod's `fsGroup`."""

from __future__ import annotations

import asyncio
import os
import stat

from argosy.node_agent.volumes.bounded_io import ask
from argosy.node_agent.volumes.source import Setting
from argosy.objects import meta
from argosy.objects.types import JsonObject

OWN_S = 3600.0
"""How long a volume's files may take to be given to a group: there may be millions."""
OWN_QUIETLY_S = 30.0


def _change_policy(pod: JsonObject) -> str:
    return str((meta.spec(pod).get("securityContext") or {}).get("fsGroupChangePolicy") or "Always")


async def give_to_group(setting: Setting, path: str, group: int) -> None:
    """Raises OSError."""

    def tell() -> None:
        if setting.warn is not None:
            message = f"Setting volume ownership for {path} is taking longer than expected, "
            setting.warn("VolumePermissionChangeInProgress", message + "consider using OnRootMismatch")

    telling = asyncio.get_running_loop().call_later(OWN_QUIETLY_S, tell)
    try:
        await ask(path, OWN_S, own_tree, path, group, _change_policy(setting.pod))
    finally:
        telling.cancel()


def _is_owned(status: os.stat_result, group: int) -> bool:
    return status.st_gid == group and status.st_mode & 0o2070 == 0o2070


def own_tree(path: str, group: int, policy: str) -> None:
    """Give a tree to a group, which may then read and write all of it (upstream `SetVolumeOwnership`).

    Links in it are not followed: a container may have made them. Raises OSError.
    """
    if policy == "OnRootMismatch" and _is_owned(os.stat(path), group):
        return
    for folder, names, files, descriptor in os.fwalk(os.path.realpath(path), follow_symlinks=False):
        del folder, names
        for name in files:
            _own(name, group, descriptor)
        status = os.fstat(descriptor)
        if not _is_owned(status, group):
            os.fchown(descriptor, -1, group)
            os.fchmod(descriptor, stat.S_IMODE(status.st_mode) | 0o2770)


def _own(name: str, group: int, folder: int) -> None:
    """A file, or a link, which has no mode of its own; what vanished meanwhile is passed over."""
    try:
        status = os.stat(name, dir_fd=folder, follow_symlinks=False)
        if status.st_gid != group:
            os.chown(name, -1, group, dir_fd=folder, follow_symlinks=False)
        if stat.S_ISREG(status.st_mode) and status.st_mode & 0o060 != 0o060:
            descriptor = os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=folder)
            try:
                os.chmod(f"/proc/self/fd/{descriptor}", stat.S_IMODE(status.st_mode) | 0o660)
            finally:
                os.close(descriptor)
    except FileNotFoundError:
        return
