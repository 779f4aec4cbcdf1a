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

MIN_DISK_BYTES: Final = 64 << 20


def node_data_dir(layout: Layout, name: str) -> str:
    """Return the host directory that is a node's /var."""
    return f"{layout.node_dir(name)}/var"


def etcd_data_dir(layout: Layout, name: str) -> str:
    return layout.etcd_data_dir(name)


def has_dedicated_disk(directory: str) -> bool:
    """Return whether a file system is mounted on the directory."""
    return os.path.ismount(directory)


def ensure_disk(directory: str, size_bytes: int) -> None:
    """Create `directory` and, unless the size is 0, mount a persistent disk on it. Raises CommandError or OSError."""
    os.makedirs(directory, mode=0o755, exist_ok=True)
    if not size_bytes or has_dedicated_disk(directory):
        return
    image = directory + ".disk"
    if not os.path.exists(image):
        with open(image + ".new", "wb") as file:
            file.truncate(size_bytes)
        # Reserve no blocks for root: everything on a node runs as root, and a full disk must be full.
        netns.run_command(
            ["mkfs.ext4", "-q", "-F", "-m", "0", "-E", "lazy_itable_init=1,lazy_journal_init=1", image + ".new"]
        )
        os.rename(image + ".new", image)
    netns.run_command(["mount", "-o", "loop,noatime", image, directory])
    with contextlib.suppress(OSError):
        os.rmdir(f"{directory}/lost+found")


def delete_disk(directory: str) -> None:
    """Lazily unmount a disk and delete its image. Raises OSError."""
    if has_dedicated_disk(directory):
        with contextlib.suppress(netns.CommandError):
            netns.run_command(["umount", "--lazy", directory])
    with contextlib.suppress(FileNotFoundError):
        os.unlink(directory + ".disk")
