"""Implements `argosy node`: adds, removes, crashes and restarts the nodes on this machine.

Each operation changes the configuration, which the supervisor then reconciles.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from argosy.deploy.lifecycle import launch
from argosy.deploy.linux import children
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError, NodeConfig, require_config
from argosy.deploy.spec.layout import Layout

REMOVAL_TIMEOUT_S: Final = 60.0


def crash_node(layout: Layout, name: str) -> None:
    """Mark a node as crashed in the cluster's configuration, which makes the supervisor kill it and keep it down."""
    config = require_config(layout)
    launch.apply_config(config.with_node(replace(config.get_node(name), crashed=True)), layout)


def start_node(layout: Layout, name: str) -> None:
    """Clear a node's crashed mark in the cluster's configuration, which makes the supervisor boot it again."""
    config = require_config(layout)
    launch.apply_config(config.with_node(replace(config.get_node(name), crashed=False)), layout)


def build_node_config(
    config: ClusterConfig, name: str, *, cpus: float, memory_bytes: int, disk_bytes: int
) -> NodeConfig:
    """Return the configuration for a new node of this cluster, without adding the node.

    Raises ConfigError if no node can be added here, because the cluster is API-only or its nodes are separate
    machines.
    """
    if config.api_only:
        raise ConfigError(f"cluster {config.name!r} is API-only (`up --api-only`), so nodes cannot be added")
    if not config.is_on_lan:
        raise ConfigError(
            f"the nodes of cluster {config.name!r} are machines: run `argosy join` on a machine to add it"
        )
    return config.allocate_node(name, cpus=cpus, memory_bytes=memory_bytes, disk_bytes=disk_bytes)


def remove_node(layout: Layout, name: str) -> None:
    """Mark a node for removal in the cluster's configuration, which makes the supervisor process remove it.

    Raises ConfigError or ControlError.
    """
    config = require_config(layout)
    if any(node.name == name for node in config.nodes):  # An earlier request may have been carried out by now.
        config = config.with_node(replace(config.get_node(name), leaving=True))
    launch.apply_config(config, layout)


def await_removed(layout: Layout, name: str) -> None:
    """Wait until a leaving node is fully removed. Raises LaunchError on timeout, or ControlError."""

    def is_removed() -> bool:
        if any(item.name == name for item in require_config(layout).nodes):
            return False
        # The supervisor saves the configuration before it reloads it. Until then, its status lists the node.
        return all(item["name"] != name for item in launch.get_status(layout, memory=False)["nodes"])

    if not wait_until(is_removed, REMOVAL_TIMEOUT_S):
        log_tail = launch.format_log_tail(layout.log_file("supervisor"))
        raise launch.LaunchError(f"{name} is still being removed: {log_tail}")


def runtime_sockets(layout: Layout, nodes: Sequence[str] = ()) -> dict[str, str]:
    """Return the host path of containerd's socket for the named or all running nodes. Raises ConfigError."""
    config = require_config(layout)
    for name in nodes:
        config.get_node(name)
    return {name: runtime_socket(pid) for name, pid in node_pids(layout).items() if not nodes or name in nodes}


def node_pids(layout: Layout) -> dict[str, int]:
    """Return the host PID of each running node's PID 1. Raises ConfigError."""
    pids = running_pids(layout)
    return {node.name: pids[node.name] for node in require_config(layout).nodes if node.name in pids}


def running_pids(layout: Layout) -> dict[str, int]:
    """Return the PID of each supervised process and node that is running, by name."""
    return children.read_recorded_children(layout.children_file)


def runtime_socket(pid: int) -> str:
    """Return the host path of containerd's socket in the node whose PID 1 has this host PID."""
    from argosy.deploy.nodes import containerd

    return f"/proc/{pid}/root{containerd.SOCKET_PATH}"
