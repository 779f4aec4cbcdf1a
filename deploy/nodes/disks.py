"""Gives nodes and etcd members their own ext4 file systems on loop devices.

Such a disk has a fixed size, fills up independently and reports its own usage. Without one, the data is in a
directory on the host's disk. The supervisor mounts them before use, and `argosy.deploy.lifecycle.cleanup` unmounts
them.
"""

import contextlib
import os
from pathlib import Path
from typing import Final

from argosy._base import syscalls
from argosy._base.errors import UserError
from argosy._base.files import mounts
from argosy.deploy.linux import netns
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.nodes import disk_shutdown, loop_devices
from argosy.deploy.nodes.disk_ownership import IMAGE_SUFFIX, Ownership, read_ownership
from argosy.deploy.spec.layout import Layout

MIN_DISK_BYTES: Final = 64 << 20
RELEASE_TIMEOUT_S: Final = 2.0
"""How long the kernel may take to free an unmounted file system, before it is assumed to be still in use."""
COPY_TIMEOUT_S: Final = 600.0


class ForeignMountError(UserError):
    """A directory cannot be deleted, because the user has mounted or linked something there."""


def node_data_dir(layout: Layout, name: str) -> str:
    """Return the host directory that is a node's /var."""
    return f"{layout.node_dir(name)}/var"


def containerd_dir(layout: Layout, name: str) -> str:
    """Return the host directory in which a node's containerd keeps its images and containers."""
    return f"{node_data_dir(layout, name)}/lib/containerd"


def ensure_kubelet_dir(layout: Layout, name: str) -> str:
    """Return the host directory that is the root directory of a node's kubelet. Raises OSError or ValueError."""
    var = node_data_dir(layout, name)
    directory = f"{var}/lib/kubelet"
    # The node's /var may come from any backup, and a link in it must not lead to the host's files.
    if os.path.realpath(directory) != f"{os.path.realpath(var)}/lib/kubelet":
        raise ValueError(f"{directory} is a symbolic link, which a node's own directory must not be")
    os.makedirs(directory, exist_ok=True)
    return directory


def etcd_data_dir(layout: Layout, name: str) -> str:
    return layout.etcd_data_dir(name)


def has_dedicated_disk(directory: str) -> bool:
    """Return whether a file system is mounted on the directory."""
    return os.path.ismount(directory)


def ensure_disk(directory: str, size_bytes: int) -> None:
    """Create `directory` and, unless the size is 0, mount a persistent disk on it. Raises CommandError or OSError.

    A disk that a power cut has shut down is mounted again, which replays its journal.
    """
    os.makedirs(directory, mode=0o755, exist_ok=True)
    if not size_bytes:
        return
    if read_ownership(directory) is Ownership.REPLACED and not has_deleted_image(directory):  # A copy was put back.
        unmount_disk(directory)
    if not has_dedicated_disk(directory):
        _mount_image(directory, size_bytes)
    # This also happens right after mounting, if an interrupted call has left the dead file system in use.
    if disk_shutdown.is_shut_down(directory) and is_own_disk(directory):
        _release_image(directory)
        _mount_image(directory, size_bytes)


def _release_image(directory: str) -> None:
    """Unmount a file system that was shut down, and leave an image that it does not use."""
    image = directory + IMAGE_SUFFIX
    loop_devices.detach_all_on(os.stat(directory).st_dev)
    netns.run_command(["umount", "--lazy", directory])
    if wait_until(lambda: not disk_shutdown.is_attached(image), RELEASE_TIMEOUT_S):
        return
    # An open file or another mount namespace keeps it alive. Mounting the image would return the same dead file
    # system, and with a second loop device, the first could still write old metadata over new. So it keeps this file.
    _copy_image(image, image)


def _copy_image(source: str, image: str) -> None:
    try:
        copy = ["cp", "--reflink=auto", "--sparse=always", source, image + ".new"]
        netns.run_command(copy, timeout_s=COPY_TIMEOUT_S)
        netns.run_command(["sync", image + ".new"], timeout_s=COPY_TIMEOUT_S)
        os.rename(image + ".new", image)
    finally:
        Path(image + ".new").unlink(missing_ok=True)


def has_deleted_image(directory: str) -> bool:
    """Return whether a disk is still mounted although its image was deleted, so that a reboot would lose it."""
    return read_ownership(directory) is Ownership.REPLACED and not os.path.exists(directory + IMAGE_SUFFIX)


def save_deleted_image(directory: str) -> None:
    """Write the deleted image of a mounted disk that nothing uses again. Raises CommandError or OSError."""
    device = os.stat(directory).st_dev
    name = os.path.basename(os.readlink(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}"))
    netns.run_command(["mount", "-o", "remount,ro", directory])
    _copy_image(f"/dev/{name}", directory + IMAGE_SUFFIX)
    unmount_disk(directory)


def unmount_disk(directory: str) -> None:
    """Unmount the disk that `ensure_disk` has mounted on a directory, if any. Raises CommandError."""
    if is_own_disk(directory):
        netns.run_command(["umount", "--lazy", directory])


def _mount_image(directory: str, size_bytes: int) -> None:
    image = directory + IMAGE_SUFFIX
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


def check_deletable(directory: str, disk_dir: str) -> None:
    """Raise ForeignMountError if a node's or etcd member's directory is a symbolic link, or has the user's mount.

    `disk_dir` is where `ensure_disk` may have mounted its disk.
    """
    if os.path.islink(directory):
        raise ForeignMountError(f"{directory} is a symbolic link that Argosy did not make; remove the link first")
    found = [*mounts.mounts_below(directory), *([directory] if mounts.is_mount_point(directory) else [])]
    own = os.path.realpath(disk_dir) if is_own_disk(disk_dir) else ""
    if foreign := [path for path in found if os.path.realpath(path) != own]:
        raise ForeignMountError(f"{foreign[0]} is a mount that Argosy did not make; unmount it first")


def delete_directory(directory: str, disk_dir: str) -> None:
    """Delete a node's or etcd member's directory, and its disk at `disk_dir` if it has one.

    Raises ForeignMountError, with nothing changed, CommandError or OSError.
    """
    check_deletable(directory, disk_dir)
    unmount_disk(disk_dir)
    with contextlib.suppress(FileNotFoundError):
        os.unlink(disk_dir + IMAGE_SUFFIX)
    mounts.remove_tree(directory)


def unmount_below(directory: str) -> None:
    """Unmount everything below a directory, and remove the mount points that are empty. Raises CommandError."""
    left = points = mounts.mounts_below(directory)
    if not syscalls.IS_LINUX:
        return  # `mounts.remove_tree` then asks the user to do it.
    for path in points:
        if any(other.startswith(f"{path}/") for other in points):
            # Unmounting inside a recursive bind mount would otherwise also unmount the originals.
            with contextlib.suppress(netns.CommandError):
                netns.run_command(["mount", "--make-rslave", path])
    while left:
        errors = []
        for path in left:
            try:
                netns.run_command(["umount", "--lazy", path])
            except netns.CommandError as error:  # A mount that another one hides goes in the next round.
                errors.append(error)
        before, left = left, [path for path in mounts.mounts_below(directory) if os.path.lexists(path)]
        if len(left) >= len(before):
            raise errors[0] if errors else netns.CommandError(f"{left[0]} is still mounted")
    top = Path(os.path.realpath(directory))
    for point in map(Path, points):
        with contextlib.suppress(OSError):
            for empty in (point, *point.parents[: point.parents.index(top)]):
                empty.rmdir()


def is_own_disk(directory: str) -> bool:
    """Return whether the file system at `directory` is the image that `ensure_disk` made for it, even if deleted."""
    return read_ownership(directory) is not Ownership.FOREIGN
