"""Chooses which entries of the image store a running node sees.

A pod that mounts its node's root must not find the images of other clusters. A node therefore boots with a tmpfs over
its read-only mount of the store, and only its own entries are mounted in that tmpfs. The covered mount stays, because
its copies are locked as read-only, and a new locked mount would need a new process.
"""

import contextlib
import os
from collections.abc import Collection, Iterator
from concurrent.futures import ThreadPoolExecutor

from argosy._base.files import open_files
from argosy.deploy.linux import mounting


def can_show(node_process: str, store: str) -> bool:
    """Return whether a node has covered a read-only mount of this store. `node_process` is its `/proc/PID`."""

    def uncover() -> None:
        with _enter_node(node_process, store):
            pass

    with contextlib.suppress(OSError), ThreadPoolExecutor(1) as thread:
        thread.submit(uncover).result()
        return True
    return False


def show_only(node_process: str, store: str, names: Collection[str]) -> None:
    """Let a node see these entries and no others. The caller must hold the store. Raises OSError."""
    for name in names:
        # An entry that is about to be added must be visible as soon as the node links to it.
        os.makedirs(f"{store}/{name}", mode=0o700, exist_ok=True)
    wanted = {name: os.stat(f"{store}/{name}") for name in names}
    with ThreadPoolExecutor(1) as thread:
        thread.submit(_mount_entries, node_process, store, wanted).result()


def _mount_entries(node_process: str, store: str, wanted: dict[str, os.stat_result]) -> None:
    with _enter_node(node_process, store) as (node, uncovered):
        for name in os.listdir(store):
            # An entry that was removed and added again is another directory.
            if name not in wanted or not os.path.samestat(wanted[name], os.stat(f"{store}/{name}")):
                with contextlib.suppress(OSError):  # An interrupted call may have left only the mount point.
                    mounting.detach(f"{store}/{name}")
                os.rmdir(f"{store}/{name}")
        for name in wanted.keys() - os.listdir(store):
            # The kernel copies only mounts of the caller's own namespace.
            os.setns(uncovered, os.CLONE_NEWNS)
            tree = mounting.clone_mount_tree(f"{store}/{name}")
            os.setns(node, os.CLONE_NEWNS)
            os.mkdir(f"{store}/{name}")
            mounting.attach_tree(tree, f"{store}/{name}")


@contextlib.contextmanager
def _enter_node(node_process: str, store: str) -> Iterator[tuple[int, int]]:
    """Move this thread into a node's mount namespace for good. Raises OSError if the node cannot use the store.

    Yield that namespace, and a private copy of it in which the whole store is visible.
    """
    expected = os.stat(store)
    with (
        open_files.open_descriptor(f"{node_process}/ns/mnt", os.O_RDONLY) as node,
        open_files.open_descriptor("/proc/thread-self", os.O_RDONLY) as thread,  # The node's /proc lacks this thread.
    ):
        os.unshare(os.CLONE_FS)
        os.setns(node, os.CLONE_NEWNS)
        os.unshare(os.CLONE_NEWNS)
        mounting.mount("none", "/", flags=mounting.MS_REC | mounting.MS_PRIVATE)
        mounting.detach(store)
        # A node that could write to the store could change the images of every other node.
        if not os.path.samestat(expected, os.stat(store)) or not os.statvfs(store).f_flag & os.ST_RDONLY:
            raise OSError(f"the node has another mount at {store}")
        uncovered = os.open("ns/mnt", os.O_RDONLY, dir_fd=thread)
        try:
            os.setns(node, os.CLONE_NEWNS)
            yield node, uncovered
        finally:
            os.close(uncovered)
