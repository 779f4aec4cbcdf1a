"""Finds the lost volumes of a running cluster's nodes, and gives them up for `argosy start --accept-loss`.

`argosy._kube.scheduling.lost_volumes` decides what is lost, as it does for the kubelet that keeps their pods waiting.
"""

import asyncio
import contextlib
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from argosy._base.files import atomic_file
from argosy._base.host import RealClock
from argosy._kube.objects import meta, storage
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling import lost_volumes, volume_binding
from argosy._kube.scheduling.lost_volumes import Fate, LocalData, Rule
from argosy._sdk.client import Client
from argosy.deploy.lifecycle import bring_up, cluster_nodes
from argosy.deploy.nodes import disks
from argosy.deploy.nodes.disk_ownership import IMAGE_SUFFIX
from argosy.deploy.nodes.node import KUBELET_ROOT_DIR
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout


@dataclass(frozen=True)
class NodeVolume:
    """A volume whose data is a path on a node."""

    name: str
    """How messages name it."""
    owner: JsonObject
    """Its PV, or the pod whose own `hostPath` volume it is."""
    data: LocalData
    nodes: Sequence[str]
    """The nodes on which a pod can use it."""


def name_pv(volume: JsonObject) -> str:
    """Return how messages name a PV: by its PVC if it has one."""
    return f"PVC {claim}" if (claim := storage.bound_pvc_key(volume)) else f"PV {meta.name(volume)}"


async def list_volumes(api: Client, config: ClusterConfig) -> list[NodeVolume]:
    """Return the volumes that are paths on nodes, or on a joined machine those that it may read. Raises ApiError."""
    if config.has_control_plane:
        nodes, volumes = (await api.nodes.list()).items, (await api.persistentvolumes.list()).items
        pods = (await api.pods.list(namespace="")).items if config.nodes else []
    else:
        name = config.nodes[0].name
        pods = (await api.pods.list(namespace="", fields=f"spec.nodeName={name}")).items
        nodes, volumes = [await api.nodes.get(name)], await _read_own_pvs(api, name, pods)
    places = [volume_binding.NodeTopology(meta.name(node), meta.labels(node)) for node in nodes]
    found = []
    for volume in volumes:
        if data := lost_volumes.find_pv_data(volume):
            names = [place.name for place in places if volume_binding.matches_node_affinity(volume, place)]
            found.append(NodeVolume(name_pv(volume), volume, data, names))
    for pod in pods:
        for item in storage.used_volumes(pod):
            if data := lost_volumes.find_inline_data(pod, item):
                name = f"hostPath {data.path} of pod {meta.key(pod)}"
                found.append(NodeVolume(name, pod, data, [meta.spec(pod).get("nodeName", "")]))
    return found


def read_volumes(layout: Layout, config: ClusterConfig) -> list[NodeVolume]:
    """Return the result of `list_volumes` for a running cluster. Raises ApiError or OSError."""

    async def read() -> list[NodeVolume]:
        async with bring_up.create_client(layout, config) as api:
            return await list_volumes(api, config)

    return asyncio.run(read())


async def _read_own_pvs(api: Client, node: str, pods: Sequence[JsonObject]) -> list[JsonObject]:
    """Return the PVs that a node has provisioned and those of its pods, since it may list no others."""
    volumes = (await api.persistentvolumes.list(fields=f"{storage.PV_NODE_FIELD}={node}")).items
    found = {meta.name(volume): volume for volume in volumes}
    for pod in pods:
        for claim in storage.pod_pvc_names(pod):
            with contextlib.suppress(ApiError):  # The PVC may be missing or unbound.
                spec = meta.spec(await api.persistentvolumeclaims.get(claim, namespace=meta.namespace(pod)))
                if (name := spec.get("volumeName")) and name not in found:
                    found[name] = await api.persistentvolumes.get(name)
    return list(found.values())


def find_lost(layout: Layout, config: ClusterConfig, volumes: Sequence[NodeVolume]) -> list[tuple[str, NodeVolume]]:
    """Return (node, volume) for each volume that a running node here has lost. Raises OSError or ValueError."""
    found, pids = [], cluster_nodes.node_pids(layout)
    for node in (node.name for node in config.nodes if node.name in pids):
        rules = lost_volumes.read_rules(layout.node_dir(node) + KUBELET_ROOT_DIR)
        for item in (item for item in volumes if node in item.nodes):
            if item.data.is_lost(rules, exists=os.path.exists(f"/proc/{pids[node]}/root{item.data.path}")):
                found.append((node, item))
    return found


def add_rules(layout: Layout, node: str, rules: Sequence[Rule]) -> None:
    """Append rules to those of a node. Raises OSError or ValueError."""
    directory = disks.ensure_kubelet_dir(layout, node)
    try:
        earlier = lost_volumes.read_rules(directory)
    except ValueError:  # Nobody can repair the file in a backup, and it may have said that anything is lost.
        earlier = [Rule("/", RealClock().now(), Fate.LOST)]
    atomic_file.write(f"{directory}/{lost_volumes.RULES_FILE}", lost_volumes.encode_rules([*earlier, *rules]), 0o600)


def may_hold_volumes(layout: Layout, path: str) -> bool:
    """Return whether a path that a user has given to `--accept-loss` is above or below a directory of volumes."""
    given, tops = _resolve(layout, path), (layout.nodes_dir, layout.shared_volumes_dir)
    return any(given.is_relative_to(top) or Path(top).is_relative_to(given) for top in tops)


def accept_losses(layout: Layout, config: ClusterConfig, paths: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Give up a running cluster's lost volumes at or below these paths, and yield (path, volume's name) for each.

    A volume's path is that of its node's directory, followed by its path in the node. A shared volume also has its
    path on the host. Nothing is deleted. Raises ApiError, NodeError, OSError or ValueError.
    """
    from argosy.deploy.lifecycle import node_commands  # A backup imports this module, and does not need that one.

    for node, item in find_lost(layout, config, read_volumes(layout, config)):
        places = [layout.node_dir(node) + item.data.path]
        if storage.is_shared_local_path(item.owner):
            places.append(os.path.join(layout.shared_volumes_dir, os.path.basename(item.data.path)))
        if not (matching := find_matching(layout, paths, *places)):
            continue
        if item.data.needs_directory:
            # The mode is the provisioner's, which lets any user of a container write.
            node_commands.run_in_node(layout, node, ["mkdir", "--parents", "--mode=777", item.data.path])
        if not item.data.is_provisioned:
            add_rules(layout, node, [Rule(item.data.path, RealClock().now(), Fate.ACCEPTED)])
        yield from ((path, f"{item.name} on {node}") for path in matching)


def find_matching(layout: Layout, paths: Sequence[str], *places: str) -> list[str]:
    """Return those of the paths from `--accept-loss` that cover a volume, which has these paths on the host."""
    return [path for path in paths if any(Path(each).is_relative_to(_resolve(layout, path)) for each in places)]


def _resolve(layout: Layout, path: str) -> Path:
    """Return an absolute path for one that may be relative to the state directory. A disk stands for its /var."""
    given = Path(os.path.normpath(os.path.join(layout.state_dir, path)))
    return given.with_name("var") if given.name == f"var{IMAGE_SUFFIX}" else given
