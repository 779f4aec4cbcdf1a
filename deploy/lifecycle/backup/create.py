"""Implements `argosy backup`: saves a running cluster to one file, with etcd as of a single revision."""

from __future__ import annotations

import asyncio
import json
import os
import tempfile
from dataclasses import asdict

from argosy.deploy.lifecycle import control_socket, image_loading
from argosy.deploy.lifecycle.backup import archive, cluster_files, store_snapshot
from argosy.deploy.lifecycle.backup.archive import BackupError, BackupMetadata, BackupWriter
from argosy.deploy.lifecycle.store import store_health
from argosy.deploy.linux import netns
from argosy.deploy.network.network import build_topology
from argosy.deploy.nodes import disks
from argosy.deploy.spec import processes
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.wire.http2.network import Http2Network
from argosy.wire.rpc import Tls

SNAPSHOT_TIMEOUT_S = 600.0


def check_can_back_up(config: ClusterConfig, *, with_disks: bool) -> None:
    """Raise BackupError if the data to back up is not all on this machine."""
    if not config.has_control_plane:
        raise BackupError(
            f"this machine is only a node of {config.name!r}; run the backup on the control plane's machine"
        )
    if with_disks and not config.nodes:
        raise BackupError(f"--with-disks: cluster {config.name!r} has no nodes here")


def create_backup(layout: Layout, config: ClusterConfig, path: str, *, with_disks: bool, member: str = "") -> int:
    """Write a backup and return its size. `member` selects one etcd member's copy, even under a CORRUPT alarm.

    Raises BackupError, ConfigError, DivergedError, EtcdUnavailableError, NotRunningError, ControlError or OSError.
    """
    control_socket.call(layout, "ping", timeout_s=5.0)
    address = store_health.require_member(layout, config, member) if member else ""
    if not member:
        store_health.check_not_diverged(layout, config)
    about = BackupMetadata(archive.FORMAT_VERSION, archive.argosy_version(), config.name, with_disks)
    with archive.create(path, about) as writer:
        writer.add_bytes(archive.CONFIG_FILE, json.dumps(asdict(config), indent=1).encode())
        with image_loading.locked_catalog(layout):
            for name, file in cluster_files.files_to_back_up(layout, config):
                writer.add_file(name, file)
        if config.etcd_servers:
            writer.add_bytes(archive.ETCD_SNAPSHOT_FILE, b"")
        elif config.api_only:
            _add_from_process(writer, layout)
        else:
            _add_from_members(writer, layout, config, address)
        for node in config.nodes:
            if node.crashed:  # its disk is not mounted if the machine has restarted since
                disks.ensure_disk(disks.node_data_dir(layout, node.name), node.disk_bytes)
        for name, folder in cluster_files.static_pod_dirs(layout, config):
            writer.add_tree(name, folder)
        if with_disks:
            for name, folder in cluster_files.node_disks(layout, config):
                writer.add_tree(name, folder, cluster_files.is_excluded)
        else:
            for name, folder in cluster_files.volume_dirs(layout, config):
                writer.add_empty_directory(name, folder)
    return os.path.getsize(path)


def _add_from_members(writer: BackupWriter, layout: Layout, config: ClusterConfig, only_address: str) -> None:
    topology = build_topology(layout, config)
    identity = f"{layout.pki_dir}/apiserver-etcd-client"
    tls = Tls.load(f"{layout.pki_dir}/etcd-ca.crt", identity + ".crt", identity + ".key")

    async def add() -> None:
        addresses = [only_address] if only_address else processes.etcd_addresses(config, topology)
        pieces = store_snapshot.stream_snapshot(Http2Network(), addresses, tls, as_is=bool(only_address))
        size_bytes, piece = await anext(pieces)
        with writer.open_member(archive.ETCD_SNAPSHOT_FILE, size_bytes) as file:
            file.write(piece)
            async for _, piece in pieces:
                file.write(piece)

    with netns.enter_namespace(topology.control_planes[0].namespace):
        asyncio.run(add())


def _add_from_process(writer: BackupWriter, layout: Layout) -> None:
    """Ask an API-only cluster's process for an etcd snapshot, and add that to the backup.

    The snapshot passes through an unlinked temporary file, so nothing is left behind after a crash.
    """
    with tempfile.TemporaryFile(dir=layout.state_dir) as saved:
        path = f"/proc/{os.getpid()}/fd/{saved.fileno()}"
        control_socket.call(layout, store_snapshot.SAVE_SNAPSHOT_OPERATION, timeout_s=SNAPSHOT_TIMEOUT_S, path=path)
        writer.add_file(archive.ETCD_SNAPSHOT_FILE, path)
