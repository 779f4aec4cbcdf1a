"""Implements `argosy restore`: writes a backup's files so that `argosy start` finds a stopped cluster.

Ports and the LAN's CIDR are chosen as for a new cluster, so it can run next to the original. etcd resumes at a much
higher revision, which forces clients that watched the original to relist.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from typing import Final

from argosy.base.places import which
from argosy.daemon.flags import parse
from argosy.deploy.images import local_registry
from argosy.deploy.join import discovery
from argosy.deploy.lifecycle import bring_up, cleanup, launch
from argosy.deploy.lifecycle.backup import archive, cluster_files
from argosy.deploy.lifecycle.backup.archive import About, BackupError, Reader
from argosy.deploy.linux import netns
from argosy.deploy.machine import preflight
from argosy.deploy.network import machine_network, own_addresses
from argosy.deploy.network.network import topology_of
from argosy.deploy.network.virtual_ip import VirtualIp
from argosy.deploy.nodes import disks
from argosy.deploy.spec import cluster, processes, restore_marker
from argosy.deploy.spec.cluster import ClusterConfig, Endpoint
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.port_mapping import PortMapping
from argosy.deploy.spec.restore_marker import Marker
from argosy.deploy.spec.topology import LOOPBACK
from argosy.files import atomic_file, open_files
from argosy.host import real_host
from argosy.objects import times
from argosy.objects.load_balancer import LEASE_NAMESPACE

BUMP_REVISIONS: Final = 1_000_000_000
"""The revision bump that etcd's documentation advises, which exceeds a week of 1,500 writes per second."""
PORTS_TRIED: Final = 100
AGENTS_S: Final = 60.0


@contextmanager
def opened(path: str, layout: Layout) -> Iterator[Reader]:
    """Yield a verified backup for a cluster that does not exist, or whose restore was interrupted.

    Raises BackupError, OSError.
    """
    marker = restore_marker.read(layout)
    down = f"run `argosy down{which(layout.name)}` to remove it"
    exists = BackupError(f"cluster {layout.name!r} already exists: choose another --name, or {down}")
    if marker is None and (os.path.exists(layout.config_file) or launch.is_running(layout)):
        raise exists
    with closing(Reader(path)) as reader:
        if marker is not None and marker.has_all_files and marker.digest != reader.digest:
            raise exists
        yield reader


def restore(backup: Reader, layout: Layout) -> ClusterConfig:
    """Write every file that the cluster starts from, unless an interrupted restore already has.

    If that fails, nothing stays. The caller starts the cluster and then calls `finish`.
    Raises BackupError, NotReady, ConfigError, BadSnapshotFile, OSError.
    """
    earlier = restore_marker.read(layout)
    if earlier is not None and earlier.has_all_files:
        return cluster.current(layout)
    saved = _saved_configuration(backup)
    marker = Marker(os.path.abspath(backup.path), backup.digest)
    try:
        if earlier is not None:
            _remove_partial_files(layout)
        elif cleanup.exists(layout):
            cleanup.remove(layout)  # the leftovers of a cluster that has no configuration any more
        os.makedirs(layout.state, mode=0o700, exist_ok=True)
        with restore_marker.running(layout):
            restore_marker.write(layout, marker)
            config = _write_files(backup, layout, saved)
            for directory in (layout.state, *cleanup.mounts_below((layout.state,))):
                open_files.sync_file_system(directory)
            restore_marker.write(layout, replace(marker, has_all_files=True))
        return config
    except BaseException as error:
        cleanup.remove(layout)
        if isinstance(error, OSError) and error.filename is None:
            raise OSError(error.errno, error.strerror, layout.state) from None  # such as that the disk is full
        raise


def finish(layout: Layout) -> None:
    """Record that the restored cluster has started. Raises OSError."""
    atomic_file.remove(restore_marker.path(layout))


def _remove_partial_files(layout: Layout) -> None:
    """Remove what an interrupted restore wrote. The marker stays, so that the cluster still cannot be started."""
    for mounted in cleanup.mounts_below((layout.state,)):
        disks.release(mounted)
    for entry in list(os.scandir(layout.state)):
        if entry.is_dir(follow_symlinks=False):
            shutil.rmtree(entry.path)
        elif entry.path != restore_marker.path(layout):
            os.unlink(entry.path)


def _write_files(backup: Reader, layout: Layout, saved: ClusterConfig) -> ClusterConfig:
    apart = (archive.ABOUT, archive.END, archive.STORE, archive.CONFIGURATION)
    backup.extract(layout.state, lambda name: name not in apart and not name.startswith(cluster_files.NODES))
    config = _configuration(saved, backup.about, layout)
    for node in config.nodes:
        disks.ensure(disks.of_node(layout, node.name), node.disk_bytes)
    backup.extract(layout.state, lambda name: name.startswith(cluster_files.NODES))
    snapshot = f"{layout.state}/{archive.STORE}"
    backup.copy(archive.STORE, snapshot)
    if config.stores:
        _begin_stores(layout, config, snapshot)
    os.unlink(snapshot)
    return config


def _saved_configuration(backup: Reader) -> ClusterConfig:
    try:
        return cluster.parse(backup.read(archive.CONFIGURATION))
    except (ValueError, TypeError, KeyError):
        raise BackupError(
            f"{backup.path}: made by Argosy {backup.about.release}, and this is {archive.own_release()}, which "
            "cannot read its configuration"
        ) from None


def _configuration(found: ClusterConfig, about: About, layout: Layout) -> ClusterConfig:
    """Choose the new cluster's ports and address range, and save its configuration, which reserves them."""
    config = replace(cluster_files.moved(found, Layout(about.cluster), layout), name=layout.name, in_memory=False)
    config = replace(config, store_members=(), store_peers=())  # the restored etcd starts with fresh members
    if config.endpoint is not None:
        address = _address_behind(config.endpoint, config.address)
        if address != config.address:
            config = own_addresses.placed(config, [address], "`argosy server --advertise-address`", are_given=False)
    if not config.is_on_lan and not config.api_only:
        # Joined machines expect the control plane at its old ports.
        preflight.check_server_ports(config)
        cluster.save(config, layout)
        return config
    config = replace(config, ingress_port=0, port_mappings=free_mappings(config.port_mappings))
    config = replace(config, local_registry_port=_free_registry_port(config))
    return launch.reserve_port(config, layout, 0, config.port)


def _address_behind(endpoint: Endpoint, former: str) -> str:
    """Return this machine's address as the first restored control plane behind `endpoint`.

    Raises BackupError if the original cluster still responds there, or NoAddress.
    """
    with suppress(discovery.DiscoveryError):
        discovery.served_chain(endpoint.host, endpoint.port)
        raise BackupError(f"{endpoint} still responds; shut down the original cluster's control planes first")
    try:
        address = machine_network.check_address(former, "")
    except machine_network.NoAddress:
        address = machine_network.own_address(towards=former)
    if endpoint.is_virtual:
        VirtualIp(endpoint.host, address)
    return address


async def await_agents(layout: Layout, config: ClusterConfig, since: float) -> None:
    """Wait until every node has renewed its Lease after `since`, as the restored status is stale. Raises NotUp."""
    names = {node.name for node in config.nodes if node.is_wanted and not node.group}

    async def attempt() -> bool | None:
        leases = (await api.resource("coordination.k8s.io", "v1", "leases").list(namespace=LEASE_NAMESPACE)).items
        renewed = {
            item["metadata"]["name"] for item in leases if times.parse_rfc3339(item["spec"]["renewTime"]) >= since
        }
        return names <= renewed or None

    api = bring_up.client(layout, config)
    try:
        await bring_up.until(attempt, "not every node has reported its status", AGENTS_S)
    finally:
        await api.close()


def _free_registry_port(config: ClusterConfig) -> int:
    """Return the registry's old port or the next free one. Existing pods still pull from the old port."""
    port = config.local_registry_port
    if not port:
        return 0
    local_registry.check_installed()
    return free_mappings((*config.port_mappings, PortMapping(port, port)))[-1].host_port


def free_mappings(mappings: tuple[PortMapping, ...]) -> tuple[PortMapping, ...]:
    """Move each mapping to the first free host port, starting at its own."""
    result: list[PortMapping] = []
    for item in mappings:
        for port in range(item.host_port, item.host_port + PORTS_TRIED):
            if any((other.host_port, other.protocol) == (port, item.protocol) for other in result):
                continue
            with suppress(OSError):
                netns.listening("", item.address or LOOPBACK, port, item.protocol).close()
                result.append(replace(item, host_port=port))
                break
        else:
            raise BackupError(f"-p {item}: neither that port nor one of the next {PORTS_TRIED} is free")
    return tuple(result)


def _begin_stores(layout: Layout, config: ClusterConfig, saved: str) -> None:
    """Initialize each etcd member's data directory from the snapshot."""
    from argosy.etcd.config import Config
    from argosy.etcd.snapshot_file.restore import begin_folder

    for process in processes.control_plane(layout, config, topology_of(layout, config)):
        if process.kind == "etcd":
            disks.ensure(disks.of_store(layout, process.name), config.store_disk_bytes)
            own = parse(Config, "etcd", "", process.arguments[3:])
            begin_folder(real_host().disk, replace(own, initial_snapshot=saved, bump_revision=BUMP_REVISIONS))
