"""Records what a node of a cluster from before 0.9.0 saw of the host, before a boot erases that.

All of such a node's root was an overlay of the host's. Its writable layers say which of the host's files it deleted,
in the formats of Linux's Documentation/filesystems/overlayfs.rst. The record also makes the node's pods wait for the
files that it did not delete (`argosy._kube.scheduling.uncopied_volumes`).
"""

import os
from collections.abc import Iterator

from argosy._base.files import atomic_file
from argosy._base.host import RealClock
from argosy._kube.scheduling import uncopied_volumes
from argosy._kube.scheduling.uncopied_volumes import Record
from argosy._kube.versions.releases import parse_release
from argosy.deploy.nodes import disks, host_files
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout

_RECORDED_MARKER = "former-view-recorded"


def has_former_view(config: ClusterConfig) -> bool:
    """Return whether the cluster's nodes may have seen more of the host than they do now."""
    return config.is_on_lan and parse_release(config.created_by) < (0, 9)


def ensure_recorded(layout: Layout, node: str) -> None:
    """Write the record of a stopped node, unless it has had one or is new. Raises OSError or ValueError."""
    writes_dir = f"{disks.node_data_dir(layout, node)}/.root"
    marker = f"{writes_dir}/{_RECORDED_MARKER}"
    if os.path.lexists(marker):
        return
    if os.path.isdir(f"{writes_dir}/upper"):
        write_record(layout, node, _read_layers(writes_dir))
    os.makedirs(writes_dir, mode=0o700, exist_ok=True)
    atomic_file.write(marker, b"", 0o600)  # It follows the record, so that an interrupted attempt is repeated.
    # 0.9.0 left the whiteouts in hidden directories, so the boot must look again.
    atomic_file.remove(f"{writes_dir}/{host_files.NO_WHITEOUTS_MARKER}")


def write_record(layout: Layout, node: str, record: Record) -> None:
    """Replace a node's record. Raises OSError or ValueError."""
    path = f"{disks.ensure_kubelet_dir(layout, node)}/{uncopied_volumes.RECORD_FILE}"
    atomic_file.write(path, uncopied_volumes.encode_record(record), 0o600)


def read_overlay_marks(path: str) -> set[str]:
    """Return the names of overlayfs' attributes on a file in a writable layer, such as `opaque`. Raises OSError."""
    names = (name.partition(".overlay.") for name in os.listxattr(path, follow_symlinks=False))
    return {mark for space, _, mark in names if space in ("trusted", "user") and mark}


def _read_layers(writes_dir: str) -> Record:
    try:  # The first boot under 0.9.0 made this file.
        record = Record(os.lstat(f"{writes_dir}/{host_files.NO_WHITEOUTS_MARKER}").st_mtime, has_run_without=True)
    except FileNotFoundError:
        record = Record(RealClock().now())
    for path, entry in _walk_layers(writes_dir):
        marks = read_overlay_marks(entry.path)
        if "opaque" in marks or host_files.is_whiteout(entry):
            record.left_out.append(path)
        elif marks & {"redirect", "metacopy"}:
            record.indirect.append(path)
    return record


def _walk_layers(writes_dir: str) -> Iterator[tuple[str, os.DirEntry[str]]]:
    """Yield everything in a node's writable layers, with its path in the node."""
    pending = [("/", f"{writes_dir}/upper"), *host_files.list_disk_layers(writes_dir).items()]
    while pending:
        parent, directory = pending.pop()
        with os.scandir(directory) as entries:
            for entry in entries:
                path = os.path.join(parent, entry.name)
                yield path, entry
                if entry.is_dir(follow_symlinks=False):
                    pending.append((path, entry.path))
