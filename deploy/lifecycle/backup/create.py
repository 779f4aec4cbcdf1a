"""Implements `argosy backup`: saves a cluster to one file, with etcd as of a single revision."""

import asyncio
import json
import os
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from argosy._base.files import mounts
from argosy.deploy.lifecycle import control_socket, image_loading, launch
from argosy.deploy.lifecycle.backup import archive, cluster_files, etcd_source, store_snapshot, unsaved_volumes
from argosy.deploy.lifecycle.backup.archive import BackupMetadata
from argosy.deploy.lifecycle.backup.errors import BackupError
from argosy.deploy.lifecycle.backup.node_disks import NodeDisks
from argosy.deploy.lifecycle.backup.writer import BackupWriter
from argosy.deploy.lifecycle.crash_safety import losses
from argosy.deploy.lifecycle.crash_safety.inventory import LostFilesError
from argosy.deploy.linux import netns
from argosy.deploy.nodes import disk_ownership, disks
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError
from argosy.deploy.spec.layout import Layout, etcd_member_name

SNAPSHOT_TIMEOUT_S = 600.0


@dataclass(frozen=True)
class TemplateParts:
    """How the backup of a template differs from an ordinary one."""

    format: int
    description: bytes
    is_excluded: Callable[[str], bool]
    """Takes the place of `cluster_files.is_excluded`, and also applies to the files outside nodes."""
    files: Sequence[str]
    """The paths of further files in the state directory."""
    empty_paths: dict[str, list[str]]
    """The result of `unsaved_volumes.find_empty_paths` from before the cluster was stopped."""


def check_can_back_up(config: ClusterConfig) -> None:
    """Raise BackupError unless this machine has a control plane."""
    if not config.has_control_plane:
        raise BackupError(
            f"this machine is only a node of {config.name!r}; run the backup on the control plane's machine"
        )


def check_outside_cluster(layout: Layout, path: str) -> None:
    """Raise BackupError if the file would be deleted together with the cluster that it saves."""
    directory = os.path.realpath(os.path.dirname(path) or ".")
    for own in map(os.path.realpath, (layout.state_dir, layout.run_dir)):
        # On a disk or behind a link, a removal keeps what Argosy did not write.
        is_kept = directory == own and (os.path.islink(layout.state_dir) or mounts.is_mount_point(own))
        is_mounted = any(Path(directory).is_relative_to(point) for point in mounts.mounts_below(own))
        if Path(directory).is_relative_to(own) and not is_kept and not is_mounted:
            raise BackupError(f"{path} is inside {own}, which is deleted with the cluster; save the backup elsewhere")


def advise_saving_a_member(config: ClusterConfig) -> str:
    """Return a sentence to append to a refusal, which says how to save the cluster anyway, or "" if nothing can."""
    if not config.etcd_members or config.in_memory:
        return ""
    members = " or ".join(etcd_member_name(item.number) for item in config.etcd_members)
    return f". To save it as it is, for example without a quorum, add --member with {members}"


def create_backup(
    layout: Layout,
    config: ClusterConfig,
    path: str,
    *,
    with_disks: bool = True,
    member: str = "",
    salvage: bool = False,
    template: TemplateParts | None = None,
) -> list[str]:
    """Write a backup of a running or stopped cluster, and return notes for the user about what it may lack.

    `member` selects one etcd member's copy, even without a quorum or under a CORRUPT alarm. `salvage` accepts that it
    is damaged. Raises BackupError, ConfigError, DivergedError, EtcdUnavailableError, ControlError or OSError.
    """
    if member and config.etcd_servers:
        raise ConfigError(f"cluster {config.name!r} has no members of the built-in etcd on this machine")
    lost = _check_files(layout, config, member)
    source = None
    if not config.etcd_servers and not (config.api_only and not member and launch.is_running(layout)):
        source = etcd_source.choose_source(layout, config, member, salvage=salvage)
    with_disks = with_disks and (bool(config.nodes) or cluster_files.has_shared_volumes(layout))
    about = BackupMetadata(archive.FORMAT_VERSION, archive.argosy_version(), config.name, with_disks)
    about.template_format = template.format if template else 0
    about.empty_paths = template.empty_paths if template else unsaved_volumes.find_empty_paths(layout, config)
    is_excluded = template.is_excluded if template else cluster_files.is_excluded
    with archive.create(path, about) as writer:
        if template:
            writer.add_bytes(archive.TEMPLATE_FILE, template.description)
            for file in template.files:
                writer.add_file(os.path.relpath(file, layout.state_dir), file)
        writer.add_bytes(archive.CONFIG_FILE, json.dumps(asdict(config), indent=1).encode())
        with image_loading.locked_catalog(layout):
            for name, file in cluster_files.files_to_back_up(layout, config):
                if not is_excluded(name):
                    writer.add_file(name, file)
        _mount_node_disks(layout, config)
        for _, name, folder in cluster_files.static_pod_dirs(layout, config):
            writer.add_tree(name, folder)
        saved_disks = NodeDisks(writer, layout, config, is_excluded) if with_disks else None
        # The snapshot follows the long part of the copy, so that it is only slightly older than the volumes.
        if saved_disks:
            saved_disks.precopy()
        if source is not None:
            _add_from_source(writer, source)
        elif config.etcd_servers:
            writer.add_bytes(archive.ETCD_SNAPSHOT_FILE, b"")
        else:
            _add_from_process(writer, layout)
        torn = saved_disks.finish(may_be_torn=bool(member)) if saved_disks else []
    notes = [] if source is None else source.notes
    if config.etcd_servers:
        notes = ["The file holds no objects. Save them from the external etcd with `etcdctl snapshot save`."]
    notes = [*notes, *torn, *unsaved_volumes.describe_backup(layout, config, with_disks=with_disks)]
    keys = [
        f"The file lacks {missing}, without which encrypted objects cannot be read; put it back before a restore."
        for missing in cluster_files.find_missing_encryption_files(config)
    ]
    return [*notes, *(lost or keys)]


def _mount_node_disks(layout: Layout, config: ClusterConfig) -> None:
    for node in config.nodes:
        directory = disks.node_data_dir(layout, node.name)
        # The disk of a crashed or stopped node is not mounted if the machine has restarted since.
        if os.path.exists(directory + disk_ownership.IMAGE_SUFFIX) and (
            node.crashed or not disks.has_dedicated_disk(directory)
        ):
            disks.ensure_disk(directory, node.disk_bytes)


def _check_files(layout: Layout, config: ClusterConfig, member: str) -> list[str]:
    """Raise BackupError if a lost file would make the backup incomplete. With `member`, return a note instead."""
    try:
        losses.check_all_files(layout, config)
    except LostFilesError as error:
        if not member:
            raise BackupError(f"{str(error).removesuffix('.')}{advise_saving_a_member(config)}") from None
        return [f"The cluster has lost files, so the backup is incomplete. {error}"]
    return []


def _add_from_source(writer: BackupWriter, source: etcd_source.EtcdSource) -> None:
    async def add() -> None:
        pieces = source.stream()
        size_bytes, piece = await anext(pieces)
        with writer.open_member(archive.ETCD_SNAPSHOT_FILE, size_bytes) as file:
            file.write(piece)
            async for _, piece in pieces:
                file.write(piece)

    with netns.enter_namespace(source.namespace):
        asyncio.run(add())


def _add_from_process(writer: BackupWriter, layout: Layout) -> None:
    """Ask an API-only cluster's process for an etcd snapshot, and add that to the backup.

    The snapshot passes through an unlinked temporary file, so nothing is left behind after a crash.
    """
    with tempfile.TemporaryFile(dir=layout.state_dir) as saved:
        path = f"/proc/{os.getpid()}/fd/{saved.fileno()}"
        control_socket.call(layout, store_snapshot.SAVE_SNAPSHOT_OPERATION, timeout_s=SNAPSHOT_TIMEOUT_S, path=path)
        writer.add_file(archive.ETCD_SNAPSHOT_FILE, path)
