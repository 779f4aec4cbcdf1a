"""Lets a running node's import link its blobs from the user's store, and the layers that another node has unpacked.

The first node unpacks the new layers as usual, while the cluster's other nodes wait. They are then moved into the
store. Later nodes get them as finished snapshots, so containerd skips them.
"""

import contextlib
import itertools
import os
import re
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import IO, Final

from argosy._base import syscalls
from argosy._base.files import mounts
from argosy.deploy.images.archive_blobs import Blob
from argosy.deploy.images.archive_contents import Layer
from argosy.deploy.images.containerd_api import Connection
from argosy.deploy.images.ctr import Ctr
from argosy.deploy.images.store import containerd_files, entries, node_view, snapshots, trees, users
from argosy.deploy.images.store.entries import ImageStore
from argosy.deploy.linux import locks
from argosy.deploy.linux.polling import wait_until

FIRST_NODE_TIMEOUT_S: Final = 60.0
"""How long a node waits for another to unpack an archive. A fault may have paused that one."""
MAX_PARALLEL_BLOBS: Final = 4
POLL_S: Final = 0.02
_LAYER_DIR: Final = re.compile(
    rf"/var/{containerd_files.ROOT_IN_VAR}/({containerd_files.SNAPSHOTTER_DIR}/snapshots/\d+/fs)"
)


@contextlib.contextmanager
def open_shared_import(ctr: Ctr, connection: Connection, archive: str) -> Iterator[SharedImport | None]:
    """Yield the store's part in an import under the connection's lease, or None if the node cannot use the store."""
    store, root = entries.user_store(), f"{ctr.var_dir}/{containerd_files.ROOT_IN_VAR}"
    node_process = ctr.socket.partition("/root/run/containerd/")[0]
    if not _can_share_with_node(store, root, node_process):
        yield None
        return
    with open(archive, "rb") as lock:
        yield SharedImport(store, root, node_process, snapshots.Snapshotter(connection), lock)


def _can_share_with_node(store: ImageStore, root: str, node_process: str) -> bool:
    """Return whether the node can follow links to the store, and its layers can move there from `root`.

    `root` is the host's path of the node's containerd directory.
    """
    if os.geteuid() != 0:
        return False
    root_in_node = f"{node_process}/root/var/{containerd_files.ROOT_IN_VAR}"
    # An extra mount may cover that directory or the store, and a joined machine lacks the store.
    is_own = os.path.isdir(root_in_node) and os.path.samefile(root, root_in_node)
    # Layers move by renaming, which cannot cross a mount.
    return is_own and node_view.can_show(node_process, store.directory) and trees.is_same_mount(store.directory, root)


class SharedImport:
    """One node's import. The methods that link run before containerd imports, and `add_to_store` runs after.

    They raise OSError, ValueError, StoreError or RpcError.
    """

    def __init__(
        self, store: ImageStore, root: str, node_process: str, snapshotter: snapshots.Snapshotter, lock: IO[bytes]
    ) -> None:
        self._store, self._root, self._node_process, self._snapshotter = store, root, node_process, snapshotter
        self._archive_lock = lock
        """Nodes lock the archive's file one after another, so that only the first one unpacks it."""
        self._missing: dict[str, list[Layer]] = {}
        """The layers that the import has to unpack, by chain ID. Only those are known to be unmodified.

        Several images may have the same layer, and may have compressed it differently.
        """

    def link_layers(self, layers: Sequence[Layer]) -> None:
        """Give the node the layers that the store has, parents first. If some are left, keep other nodes waiting."""
        for layer in layers:
            if layer.chain_id in self._missing or not self._snapshotter.has_layer(layer.chain_id):
                self._missing.setdefault(layer.chain_id, []).append(layer)
        if not self._missing:
            return
        # After a timeout this node goes on without the lock, and unpacks the archive itself.
        wait_until(lambda: locks.try_lock(self._archive_lock), FIRST_NODE_TIMEOUT_S, POLL_S)
        if all(self._can_link(same, quickly=True) for same in self._missing.values()):
            self._archive_lock.close()  # This node will add no layer to the store, so the others need not wait.
        with self._store.hold():
            linkable: dict[str, str] = {}
            for chain_id, same in self._missing.items():
                # A layer can only be linked on top of a parent that the node has.
                parent = same[0].parent
                if (parent in linkable or parent not in self._missing) and self._can_link(same):
                    linkable[chain_id] = parent
            self._show(map(containerd_files.layer_entry, linkable))
            for chain_id, parent in linkable.items():
                self._link_layer(chain_id, parent)
                del self._missing[chain_id]

    def link_blobs(self, blobs: Sequence[Blob]) -> set[Blob]:
        """Link blobs into containerd's directory, and return those that the node has from the store."""
        with self._store.hold(), ThreadPoolExecutor(MAX_PARALLEL_BLOBS) as pool:
            self._show(containerd_files.blob_entry(blob.digest) for blob in blobs)
            return set(itertools.compress(blobs, pool.map(self._link_blob, blobs)))

    def _show(self, names: Iterable[str]) -> None:
        """Let the node see the entries that it is about to link to, beside those that it links to already."""
        node_view.show_only(self._node_process, self._store.directory, {*users.find_linked(self._root), *names})

    def _link_blob(self, blob: Blob) -> bool:
        name = containerd_files.blob_entry(blob.digest)
        path = f"{self._root}/{containerd_files.BLOBS_DIR}/{blob.digest.removeprefix('sha256:')}"
        if os.path.exists(path) and users.read_link(path) != name:  # It was pulled, or is from a template.
            return False
        self._store.add(name, "", partial(_write_blob, blob))
        with contextlib.suppress(FileExistsError):
            self._store.link(name, path)
        return True

    def _can_link(self, same: Sequence[Layer], *, quickly: bool = False) -> bool:
        """Return whether the store has a layer, and its blobs are known to unpack to it.

        An archive may declare a known layer and hold another one. That must fail as it would on any other machine.
        """
        is_proven = all(layer.blob.digest == layer.diff_id or self._proof(layer).exists() for layer in same)
        return is_proven and self._store.is_intact(containerd_files.layer_entry(same[0].chain_id), quickly=quickly)

    def _proof(self, layer: Layer) -> Path:
        """Return the empty file in a layer's entry which says that containerd has unpacked it from this blob."""
        entry = Path(self._store.path(containerd_files.layer_entry(layer.chain_id)))
        return entry.with_name(f"from-{containerd_files.blob_entry(layer.blob.digest)}")

    def _link_layer(self, layer: str, parent: str) -> None:
        """Make a snapshot whose `fs` is a link to the store.

        A commit records the layer's size for the kubelet's statistics, and does not follow a link at `fs` to measure
        it. During the commit, the snapshot's whole directory is therefore a link to the entry, whose `fs` is real.
        """
        name, path = containerd_files.layer_entry(layer), _below_root(self._snapshotter.prepare(layer, parent))
        os.rmdir(f"{self._root}/{path}")
        self._store.link(name, f"{self._root}/{path}")
        snapshot = os.path.dirname(f"{self._root}/{path}")
        with self._temporary_path() as aside:
            os.symlink(os.path.dirname(self._store.path(name)), aside)
            syscalls.exchange_paths(aside, snapshot)
            try:
                self._snapshotter.commit(layer)
            finally:
                syscalls.exchange_paths(aside, snapshot)

    def add_to_store(self) -> None:
        """Move the layers that the import has unpacked into the store."""
        if not self._missing:
            return
        with self._store.hold():
            self._show(map(containerd_files.layer_entry, self._missing))
            for chain_id, same in self._missing.items():
                if self._snapshotter.has_layer(chain_id):
                    path = _below_root(self._snapshotter.find_directory(chain_id))
                    # The node keeps a layer that the store has already, because a container may have mounted it.
                    self._store.move_in(containerd_files.layer_entry(chain_id), f"{self._root}/{path}")
                    if len({layer.blob.digest for layer in same}) == 1:  # Of several, containerd has read only one.
                        self._proof(same[0]).touch()
        self._archive_lock.close()
        self._store.trim()

    @contextlib.contextmanager
    def _temporary_path(self) -> Iterator[str]:
        """Yield a free path that containerd's garbage collection does not look at."""
        mounts.remove_tree(path := f"{self._root}/argosy-link.new")
        try:
            yield path
        finally:
            mounts.remove_tree(path)


def _write_blob(blob: Blob, _: str, target: str) -> None:
    """Write a blob as durably as containerd would."""
    blob.verify()  # The archive may be damaged, or come from another machine's backup.
    with open(target, "wb") as file:
        blob.copy_to(file)
        file.flush()
        os.fchmod(file.fileno(), 0o444)
        os.fsync(file.fileno())


def _below_root(directory: str) -> str:
    """Convert a snapshot's directory in the node to a path below containerd's directory. Raises ValueError."""
    if match := _LAYER_DIR.fullmatch(directory):
        return match[1]
    raise ValueError(f"containerd keeps a snapshot in {directory}, which is not its usual directory")
