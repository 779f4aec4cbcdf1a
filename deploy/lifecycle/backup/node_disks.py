"""Saves the nodes' disks as a crash of all nodes at one instant could have left them.

Most files are copied while the pods run. The kubelets then freeze the pods, and the rest is copied. The disk of a
node whose kubelet does not respond counts as saved only if nothing on it has changed during the copy. The same
goes for the volumes that all nodes share.
"""

import contextlib
import os
import socket
import threading
from collections.abc import Callable, Iterable
from typing import Final

from argosy._base import freeze_protocol as protocol
from argosy._base.errors import describe_error
from argosy._base.files import open_files
from argosy._base.host import RealClock
from argosy._base.well_known import cluster_name_flag
from argosy.deploy.lifecycle import cleanup, launch
from argosy.deploy.lifecycle.backup import cluster_files
from argosy.deploy.lifecycle.backup.errors import BackupError
from argosy.deploy.lifecycle.backup.live_tree import LiveTree
from argosy.deploy.lifecycle.backup.writer import BackupWriter
from argosy.deploy.nodes.node import KUBELET_ROOT_DIR
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout

CONNECT_TIMEOUT_S: Final = 5.0
RESPONSE_TIMEOUT_S: Final = protocol.FREEZE_TIMEOUT_S + 15.0
MAX_RESPONSE_BYTES: Final = 4096
MAX_ATTEMPTS: Final = 4
"""This leaves a kubelet that has just crashed the time to start again."""
SETTLE_S: Final = open_files.MIN_FILE_AGE_NS / 1e9
SMALL_REST_BYTES: Final = 64 << 20
"""Copying this much takes so little time that no second pass is made to shorten the freeze."""


class NodeDisks:
    """Adds the disks of a cluster's nodes to a backup. Its methods raise BackupError or OSError."""

    def __init__(
        self, writer: BackupWriter, layout: Layout, config: ClusterConfig, is_excluded: Callable[[str], bool]
    ) -> None:
        self._layout = layout
        self._trees = {
            node: LiveTree(writer, name, folder, is_excluded)
            for node, name, folder in cluster_files.node_disks(layout, config)
        }
        shared = layout.shared_volumes_dir
        name = os.path.relpath(shared, layout.state_dir)
        self._shared = [LiveTree(writer, name, shared, is_excluded)] if os.path.isdir(shared) else []
        """The tree of the shared volumes, unless no node has booted with this release yet."""
        # Nodes outlive a supervisor that was killed.
        is_running = launch.is_running(layout) or cleanup.recorded_child_pids(layout)
        self._running = {node.name for node in config.nodes if is_running and not node.crashed} & self._trees.keys()

    def precopy(self) -> None:
        """Copy what can be copied while the pods run."""
        clock = RealClock()
        begun_s = clock.monotonic()
        trees = [*self._trees.values(), *self._shared]
        left_bytes = sum(tree.precopy() for tree in trees) if self._running else 0
        spent_s = clock.monotonic() - begun_s
        if left_bytes > SMALL_REST_BYTES or spent_s > SETTLE_S:
            # Much may have been written just before or during that pass, and have settled by the second.
            threading.Event().wait(max(0.0, SETTLE_S - spent_s))
            for tree in trees:
                tree.precopy()

    def finish(self, *, may_be_torn: bool) -> list[str]:
        """Copy the rest while the pods are frozen, and return notes for the user.

        `may_be_torn` accepts a disk that keeps changing because its pods cannot be frozen.
        """
        changed = self._copy_frozen(self._trees)
        for _ in range(MAX_ATTEMPTS - 1):
            if changed:
                threading.Event().wait(SETTLE_S)
                # The pods of every node can write to a shared volume, so all of them are frozen again.
                nodes = list(self._trees if cluster_files.has_shared_volumes(self._layout) else changed)
                for tree in (*(self._trees[node] for node in nodes), *self._shared):
                    tree.precopy()
                changed = self._copy_frozen(nodes)
        problems = [
            f"kubelet of {node} does not respond, so its pods cannot be paused, and {path} keeps changing"
            for node, path in changed.items()
        ]
        if problems and not may_be_torn:
            if outdated := launch.describe_other_release(self._layout):
                raise BackupError(outdated)
            raise self._error(f"the {problems[0]}")
        return [f"The {problem}. That node's volumes may be inconsistent in the file." for problem in problems]

    def _copy_frozen(self, nodes: Iterable[str]) -> dict[str, str]:
        """Complete these nodes' disks, and return a changed path for each that has changed without being frozen."""
        trees = {node: self._trees[node] for node in nodes}
        running = sorted(self._running & trees.keys())
        for node in trees.keys() - self._running:
            trees[node].update()
        with contextlib.ExitStack() as stack:
            kubelets = {node: stack.enter_context(found) for node in running if (found := self._connect(node))}
            self._request(kubelets, protocol.FREEZE, protocol.FROZEN)
            for tree in (*(trees[node] for node in kubelets), *self._shared):
                tree.update()
            self._request(kubelets, protocol.THAW, protocol.THAWED)
        unfrozen = [node for node in running if node not in kubelets]
        for node in unfrozen:
            trees[node].update()
        changes = ((node, tree.find_change()) for node in unfrozen for tree in (*self._shared, trees[node]))
        return {node: path for node, path in changes if path}

    def _connect(self, node: str) -> socket.socket | None:
        """Return a connection to a node's kubelet, or None if it does not respond."""
        connection = socket.socket(socket.AF_UNIX)
        connection.settimeout(CONNECT_TIMEOUT_S)
        directory = self._layout.node_dir(node) + KUBELET_ROOT_DIR
        # The descriptor keeps the socket's path below the kernel's limit of 108 bytes.
        with contextlib.suppress(OSError), open_files.open_descriptor(directory, os.O_PATH) as handle:
            connection.connect(f"{open_files.proc_fd_path(handle)}/{protocol.SOCKET_NAME}")
            if connection.recv(MAX_RESPONSE_BYTES) == protocol.READY:
                connection.settimeout(RESPONSE_TIMEOUT_S)
                return connection
        connection.close()
        return None

    def _request(self, kubelets: dict[str, socket.socket], request: bytes, expected: bytes) -> None:
        # All nodes get the request at once, so that no probe on one node finds the pods of another frozen.
        for connection in kubelets.values():
            with contextlib.suppress(OSError):  # A kubelet that has closed the connection may have said why.
                connection.sendall(request)
        for node, connection in kubelets.items():
            try:
                response = connection.recv(MAX_RESPONSE_BYTES)
            except OSError as error:
                response = f"its kubelet does not respond: {describe_error(error)}".encode()
            if response != expected:
                why = response.decode(errors="replace").strip() or "its kubelet has exited"
                raise self._error(f"the pods of {node} cannot be paused for the copy: {why}")

    def _error(self, problem: str) -> BackupError:
        return BackupError(
            f"{problem}; try again, run `argosy stop{cluster_name_flag(self._layout.name)}` first, or leave the "
            "volumes out with --without-disks"
        )
