"""Gives nodes and etcd members their own ext4 file systems on loop devices.

Such a disk has a fixed size, fills up independently and reports its own usage. Without one, the data is in a
directory on the host's disk. The supervisor mounts them before use, and `argosy.deploy.lifecycle.cleanup` unmounts
them.
"""

from __future__ import annotations

import contextlib
import os
from typing import Final

from argosy.deploy.linux import netns
from argosy.deploy.spec.layout import Layout

LEAST_BYTES: Final = 64 << 20


def of_node(layout: Layout, name: str) -> str:
    """Return the host directory that is a node's /var."""
    return f"{layout.node(name)}/var"


def of_store(layout: Layout, name: str) -> str:
    return layout.store(name)


def is_own(folder: str) -> bool:
    """Return whether a file system is mounted on the directory."""
    return os.path.ismount(folder)


def ensure(folder: str, size_bytes: int) -> None:
    """Create `folder` and, unless the size is 0, mount a persistent disk on it. Raises CommandError or OSError."""
    os.makedirs(folder, mode=0o755, exist_ok=True)
    if not size_bytes or is_own(folder):
        return
    image = folder + ".disk"
    if not os.path.exists(image):
        with open(image + ".new", "wb") as file:
            file.truncate(size_bytes)
        # Reserve no blocks for root: everything on a node runs as root, and a full disk must be full.
        netns.tool(
            ["mkfs.ext4", "-q", "-F", "-m", "0", "-E", "lazy_itable_init=1,lazy_journal_init=1", image + ".new"]
        )
        os.rename(image + ".new", image)
    netns.tool(["mount", "-o", "loop,noatime", image, folder])
    with contextlib.suppress(OSError):
        os.rmdir(f"{folder}/lost+found")


def release(folder: str) -> None:
    """Lazily unmount a disk and delete its image. Raises OSError."""
    if is_own(folder):
        with contextlib.suppress(netns.CommandError):
            netns.tool(["umount", "--lazy", folder])
    with contextlib.suppress(FileNotFoundError):
        os.unlink(folder + ".disk")
