"""Works out which volumes a backup lacks, tells the user, and makes their pods wait in a restored cluster."""

import asyncio
import contextlib
import glob
import os
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from argosy._base.host import RealClock
from argosy._base.well_known import cluster_name_flag
from argosy._kube.objects import meta, snapshots
from argosy._kube.objects.errors import ApiError
from argosy._kube.scheduling import lost_volumes
from argosy._kube.scheduling.lost_volumes import IN_MEMORY_DIRS, Fate, Rule
from argosy._sdk.client import Client
from argosy.deploy.lifecycle import bring_up, cluster_nodes, launch
from argosy.deploy.lifecycle.backup import volume_losses
from argosy.deploy.lifecycle.backup.volume_losses import NodeVolume
from argosy.deploy.nodes import disks, written_files
from argosy.deploy.nodes.node import NODE_LOG_DIR
from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.deploy.spec.layout import Layout

API_TIMEOUT_S: Final = 10.0
MAX_NAMED: Final = 50
RECREATED_DIRS: Final = ("/var/lib/cni", "/var/lib/containerd", "/var/log/containers", "/var/log/pods", NODE_LOG_DIR)
"""The directories of a node's /var that a backup leaves out (`cluster_files.is_excluded`)."""
_RECREATED: Final = "because they are among a node's logs or containers"
_IN_MEMORY: Final = "because they are in a node's memory"
_NO_DISKS: Final = "because it has no disks"
_MOUNTED: Final = "because they are in directories that are mounted from the host"
_OTHER_MACHINES: Final = "because they are on other machines"


def find_empty_paths(layout: Layout, config: ClusterConfig) -> dict[str, list[str]]:
    """Return the pods' hostPath volumes in memory that hold no files, by node, as far as a running cluster shows.

    Many hold only sockets, and their pods have nothing to wait for after a restore.
    """

    async def find() -> dict[str, list[str]]:
        async with asyncio.timeout(API_TIMEOUT_S), bring_up.create_client(layout, config) as api:
            return _find_empty(layout, config, await volume_losses.list_volumes(api, config))

    if config.is_on_lan and config.nodes and launch.is_running(layout):
        with contextlib.suppress(ApiError, OSError, ValueError):
            return asyncio.run(find())
    return {}


def _find_empty(layout: Layout, config: ClusterConfig, volumes: Sequence[NodeVolume]) -> dict[str, list[str]]:
    empty, pids = {}, cluster_nodes.node_pids(layout)
    lost = volume_losses.find_lost(layout, config, volumes)
    for node in (node for node in config.nodes if node.name in pids):
        # A pod that has no node yet may get any, so each path is checked on all of them.
        paths = {
            item.data.path for item in volumes if item.data.is_inline and _explain_path(item, node) == _IN_MEMORY
        }
        # A volume that is empty because it was lost before stays lost.
        paths = {
            path for path in paths if not any(item.data.is_below(path) for name, item in lost if name == node.name)
        }
        if found := sorted(path for path in paths if not written_files.has_files(pids[node.name], path)):
            empty[node.name] = found
    return empty


def _without_empty(volumes: Sequence[NodeVolume], empty: Mapping[str, Sequence[str]]) -> list[NodeVolume]:
    """Return the volumes without the pods' own that are known to hold no files."""
    return [
        item
        for item in volumes
        if not (item.data.is_inline and any(item.data.path in empty.get(node, ()) for node in item.nodes))
    ]


def leave_rules(layout: Layout, config: ClusterConfig, empty_paths: Mapping[str, Sequence[str]]) -> None:
    """Record on each node which of its paths the backup lacked, once its files are extracted. Raises OSError."""
    now_s = RealClock().now()
    for node in config.nodes:
        # Each boot creates this directory. A backup with disks lacks it if it is of a release that saved only
        # local-path volumes, or if `--member` has saved a cluster that had lost the disk.
        has_disk = os.path.isdir(f"{disks.node_data_dir(layout, node.name)}/.root")
        rules = [Rule(path, now_s, Fate.LOST) for path in (IN_MEMORY_DIRS if has_disk else ("/",))]
        rules += [Rule(path, now_s, Fate.LOST_IF_MISSING) for path in RECREATED_DIRS if has_disk]
        rules += [Rule(path, now_s, Fate.ACCEPTED) for path in empty_paths.get(node.name, ())]
        for mount in sorted(node.mounts, key=lambda mount: len(os.path.normpath(mount.target))):
            # The node's boot creates a source that this machine lacks.
            fate = Fate.LOST_IF_MISSING if os.path.exists(mount.source) else Fate.LOST
            rules.append(Rule(mount.target, now_s, fate))
        volume_losses.add_rules(layout, node.name, rules)


def describe_backup(layout: Layout, config: ClusterConfig, *, with_disks: bool) -> list[str]:
    """Return notes that name the volumes whose data a backup of this cluster lacks."""

    async def describe() -> list[str]:
        async with asyncio.timeout(API_TIMEOUT_S), bring_up.create_client(layout, config) as api:
            volumes = await volume_losses.list_volumes(api, config)
            lost = volume_losses.find_lost(layout, config, volumes)
            volumes = _without_empty(volumes, _find_empty(layout, config, volumes))
            return await _describe_unsaved(api, config, volumes, lost, with_disks=with_disks)

    if config.api_only:
        return []
    if launch.is_running(layout):
        with contextlib.suppress(ApiError, OSError, ValueError):
            return asyncio.run(describe())
    if not config.is_on_lan:
        return [f"The backup lacks the data of all volumes, {_OTHER_MACHINES}."]
    if with_disks:
        mounted = [mount.source for node in config.nodes for mount in node.mounts if not mount.read_only]
        return [_format_note(_MOUNTED, [f"any in {source}" for source in mounted])] if mounted else []
    # Without the API, only the names of the provisioned directories are known.
    roots = [f"{disks.node_data_dir(layout, node.name)}/lib/local-path" for node in config.nodes]
    roots.append(layout.shared_volumes_dir)
    found = (name.split("_", 2) for root in roots for name in glob.glob("pvc-*_*_*", root_dir=root))
    names = sorted(f"PVC {namespace}/{claim}" for _, namespace, claim in found)
    return [_format_note(_NO_DISKS, [*names, "any hostPath and local volumes and snapshots"])]


def list_in_memory(layout: Layout, config: ClusterConfig) -> list[str]:
    """Return the names of a running cluster's volumes in use whose data a stop would lose.

    Raises ApiError, OSError or ValueError.
    """
    volumes = volume_losses.read_volumes(layout, config)
    return [
        item.name if item.data.is_inline else f"{item.name} at {item.data.path}"
        for item in _without_empty(volumes, _find_empty(layout, config, volumes))
        if item.data.is_inline or meta.status(item.owner).get("phase") == "Bound"
        if any(_explain_path(item, node) == _IN_MEMORY for node in config.nodes if node.name in item.nodes)
    ]


async def report_restored(layout: Layout, config: ClusterConfig, *, with_disks: bool) -> list[str]:
    """Return notes that name the volumes that a restored, running cluster did not get, and how to go on.

    This also marks the volumes on other machines. Raises ApiError, OSError or ValueError.
    """
    async with bring_up.create_client(layout, config) as api:
        volumes = await volume_losses.list_volumes(api, config)
        lost = volume_losses.find_lost(layout, config, volumes)
        # Only `lost` tells which of the pods' own volumes in memory had files.
        named = [
            item for item in volumes if not item.data.is_inline or not any(map(item.data.is_below, IN_MEMORY_DIRS))
        ]
        named += [item for _, item in lost if item not in named]
        notes = await _describe_unsaved(api, config, named, lost, with_disks=with_disks)
        if not config.is_on_lan:
            for item in volumes:
                if not item.data.is_provisioned and meta.status(item.owner).get("phase") in ("Bound", "Released"):
                    marked = {"metadata": {"annotations": {lost_volumes.NOT_IN_BACKUP_ANNOTATION: "true"}}}
                    try:
                        await api.persistentvolumes.patch(meta.name(item.owner), marked)
                    except ApiError as error:  # A webhook may reject this, which must not fail the restore.
                        notes.append(f"The pods of {item.name} start even if its data is lost: {error.message}")
    if lost:
        command = f"argosy start{cluster_name_flag(layout.name)} --accept-loss {layout.nodes_dir}"
        names = _join([item.name for _, item in lost])
        notes.append(f"The pods of these volumes wait: {names}. To start them without the data, run `{command}`.")
    elif volumes and not config.is_on_lan:
        notes.append("If a machine has lost a volume, its pods wait, with an Event that says how to accept the loss.")
    return notes


async def _describe_unsaved(
    api: Client,
    config: ClusterConfig,
    volumes: Sequence[NodeVolume],
    lost: Sequence[tuple[str, NodeVolume]],
    *,
    with_disks: bool,
) -> list[str]:
    """Return one note for each reason for which the backup lacks some volumes."""
    names: dict[str, list[str]] = defaultdict(list)
    everything = _OTHER_MACHINES if not config.is_on_lan else "" if with_disks else _NO_DISKS
    lost_names = {item.name for _, item in lost}
    for item in volumes:
        on_nodes = (_explain_path(item, node, everything) for node in config.nodes if node.name in item.nodes)
        reason = next(filter(None, on_nodes), "") if config.is_on_lan else everything
        if reason or item.name in lost_names:
            names[reason or "because it was already lost"].append(item.name)
    for volume in (await api.persistentvolumes.list()).items:
        if lost_volumes.find_pv_data(volume) is None:
            reason = "unless their driver, server or device keeps it on a node's disk"
            names[reason if not everything else "because a driver, server or device has it"].append(
                volume_losses.name_pv(volume)
            )
    if everything:
        names[everything] += await _list_snapshots(api)
    return [_format_note(reason, found) for reason, found in names.items() if found]


def _explain_path(item: NodeVolume, node: NodeConfig, otherwise: str = "") -> str:
    """Return why a backup lacks a volume of this node because of where it is, or else `otherwise`."""
    if any(item.data.is_below(mount.target) for mount in node.mounts):
        return _MOUNTED
    if any(map(item.data.is_below, RECREATED_DIRS)):
        return _RECREATED
    return _IN_MEMORY if any(map(item.data.is_below, IN_MEMORY_DIRS)) else otherwise


async def _list_snapshots(api: Client) -> list[str]:
    try:
        contents = (await api.resource(snapshots.GROUP, "v1", snapshots.CONTENTS_PLURAL).list()).items
    except ApiError as error:
        if error.code != 404:
            raise
        return []
    return [f"VolumeSnapshot {snapshots.snapshot_key(item)}" for item in contents if snapshots.is_local_path(item)]


def _format_note(reason: str, names: Sequence[str]) -> str:
    return f"The backup lacks the data of these volumes, {reason}: {_join(names)}."


def _join(names: Sequence[str]) -> str:
    unique = list(dict.fromkeys(names))
    return ", ".join(unique[:MAX_NAMED]) + (f" and {len(unique) - MAX_NAMED} more" if unique[MAX_NAMED:] else "")
