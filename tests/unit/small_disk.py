"""Small real file systems for tests of what happens when a disk is full or loses power."""

import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from argosy.deploy.nodes import disk_shutdown, disks


@contextlib.contextmanager
def small_disk(path: Path, size_mib: int = 1, inodes: int = 100) -> Iterator[Path]:
    """Mount a tmpfs at `path`. Its root directory takes one of the inodes."""
    if os.geteuid() != 0:
        pytest.skip("needs root to mount a file system")
    path.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size_mib}m,nr_inodes={inodes}", "tmpfs", path], check=True)
    try:
        yield path
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


def fill(disk: Path) -> Path:
    """Use up all free space with one file, and return that file."""
    ballast, space = disk / "ballast", os.statvfs(disk)
    ballast.write_bytes(bytes(space.f_bavail * space.f_frsize))
    return ballast


@contextlib.contextmanager
def own_disk(path: Path) -> Iterator[Path]:
    """Mount an ext4 image at `path`, as for a node with its own disk."""
    if os.geteuid() != 0:
        pytest.skip("needs root to mount a file system")
    disks.ensure_disk(str(path), disks.MIN_DISK_BYTES)
    try:
        yield path
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


def cut_power(disk: Path) -> None:
    """Lose the unsynced data of a disk from `own_disk`, and mount it again."""
    with disk_shutdown.open_disk(str(disk)) as fd:
        disk_shutdown.shut_down(fd, str(disk))
    disks.ensure_disk(str(disk), disks.MIN_DISK_BYTES)
