"""Chooses the network that a new cluster shares with others, and finds or creates it in Docker."""

from __future__ import annotations

import ipaddress
import subprocess
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from argosy.base.well_known import is_host_root, is_in_rootless_cluster
from argosy.cli.cluster_config.up_options import UpOptions
from argosy.cli.clusters import docker_network
from argosy.cli.clusters.docker_queries import NETWORK_NAME
from argosy.deploy.config.file_settings import FileSettings
from argosy.deploy.network import lan_cidrs, shared_bridge, shared_network
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import NAME_PATTERN, find_overlap

PRIVATE: Final = "none"
DOCKER_SUBNETS: Final = tuple(f"172.{number}.0.0/16" for number in range(18, 31))
"""The subnets to try for a new network, from Docker's default pool."""


def choose_network(options: UpOptions, file_settings: FileSettings) -> str:
    """Return the network for `--network`, or an empty string for a private one. Raises ValueError."""
    is_root = is_host_root() and not is_in_rootless_cluster()
    given, segments = options.network, options.segments or 1
    if not given:
        # `--no-uplink` asks for a cluster that reaches nothing outside itself.
        is_like_kind = bool(file_settings.storage_class) and options.uplink is not False
        return NETWORK_NAME if is_like_kind and is_root and segments == 1 else ""
    if given == PRIVATE:
        return ""
    if not NAME_PATTERN.fullmatch(given):
        raise ValueError(f"--network {given}: a name has 1 to 32 lower-case letters, digits and dashes")
    if not is_root:
        raise ValueError("--network requires root, because a rootless cluster has no link to the host")
    if segments > 1:
        raise ValueError("--network cannot be combined with --segments, because a shared network is one link")
    return given


def join_docker_network(config: ClusterConfig) -> ClusterConfig:
    """Return the config with the bridge and subnet of Docker's network, if Docker runs on this machine.

    Raises ValueError if a container has one of the addresses that the cluster needs.
    """
    docker = docker_network.find_docker() if config.network else None
    found = docker and (docker_network.inspect_network(docker, config.network) or _create_network(docker, config))
    if not found or found.get("Driver") != "bridge":
        return config
    bridge = (found.get("Options") or {}).get("com.docker.network.bridge.name") or f"br-{found['Id'][:12]}"
    subnets = [each["Subnet"] for each in found["IPAM"]["Config"] or () if ":" not in each["Subnet"]]
    if not subnets or bridge not in shared_bridge.list_devices():  # Docker is rootless, or on another machine.
        return config
    block = shared_network.docker_block(lan_cidrs.choose_lan_cidr(config), subnets[0])
    for container in (found.get("Containers") or {}).values():
        if block and (address := container.get("IPv4Address")) and ipaddress.ip_interface(address).ip in block:
            raise ValueError(
                f"the container {container['Name']} has the address {address} on the network {config.network}, but "
                f"the cluster needs {block}; give the container another address, or pass --network {PRIVATE}"
            )
    return replace(config, docker_bridge=bridge, docker_subnet=subnets[0])


def _create_network(docker: Path, config: ClusterConfig) -> dict[str, Any]:
    """Create Docker's network with room for clusters, and return it. Return nothing if Docker does not run."""
    taken = (*map(str, lan_cidrs.list_routed_networks(ipv6=False)), *config.pod_cidrs, *config.service_cidrs)
    with suppress(subprocess.TimeoutExpired):
        for subnet in (each for each in DOCKER_SUBNETS if not find_overlap(each, taken)):
            pool = subnet.replace("/16", f"/{shared_network.DOCKER_RANGE_PREFIX_BITS}")
            done = subprocess.run(
                [docker, "network", "create", f"--subnet={subnet}", f"--ip-range={pool}", config.network],
                stdin=subprocess.DEVNULL,
                capture_output=True,
                timeout=docker_network.QUERY_TIMEOUT_S,
                check=False,
            )
            # Another cluster may have created the network in the meantime.
            if (found := docker_network.inspect_network(docker, config.network)) or b"overlap" not in done.stderr:
                return found
    return {}
