"""Keeps a cluster connected to the other clusters and the containers on its shared network (`argosy up --network`).

All of them are on one link (`shared_bridge`), but each cluster has its own subnet, so every member of the LAN gets
on-link routes to the others'. On Docker's bridge it also gets an address in Docker's subnet, because a container with
several networks would send its replies to any other address through the wrong one.
"""

from __future__ import annotations

import contextlib
import ipaddress
import os
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from argosy.base.ip_families import IPV6, ip_family
from argosy.deploy.linux import netns
from argosy.deploy.network import lan_cidrs, shared_bridge
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import (
    IPV6_LINK_PREFIX_BITS,
    LAN_PREFIX_BITS,
    MACHINE_IP,
    Layout,
    address_in_family,
    find_overlap,
    lan_ipv6_cidr,
    translate_to_lan,
)
from argosy.deploy.spec.topology import NetworkMember

DOCKER_RANGE_PREFIX_BITS: Final = 18
"""Docker assigns addresses from the first quarter of its /16. Clusters' follow, and the top is left for MetalLB."""
_BLOCK_PREFIX_BITS: Final = 22
"""The size of a cluster's block in Docker's subnet, which mirrors the start of its LAN."""
_MASQUERADE: Final = """
table {ip} argosy-shared {{
  chain from-pods {{
    type nat hook postrouting priority srcnat + 10;
    oifname eth0 {ip} saddr {pods} {ip} daddr {machine} masquerade
    oifname eth0 {ip} saddr {pods} {ip} daddr != {pods} {ip} daddr != {lan} masquerade
  }}
}}
"""
"""Hides pods behind their node's address, as kindnet does, because nothing else on the link has routes to them."""


@dataclass(frozen=True)
class LinkPlan:
    """What a cluster needs on its shared network at present."""

    bridge: str
    subnets: tuple[str, ...]
    """The other clusters' subnets, except those that this cluster uses for its pods or Services."""
    docker_subnet: str = ""
    """Docker's subnet, if the cluster's members take addresses in it."""


def plan_link(config: ClusterConfig) -> LinkPlan:
    """Return the bridge and subnets of a cluster's shared network. Docker's bridge is used as long as it exists."""
    peers, devices = lan_cidrs.list_peers(config), shared_bridge.list_devices()
    everyone = sorted((config, *peers), key=lambda each: each.name)
    docker = next((each for each in everyone if each.docker_bridge in devices), None)
    subnets = [peer.lan for peer in peers if peer.lan != config.lan]
    if IPV6 in config.ip_families:
        subnets += [lan_ipv6_cidr(lan).replace("/48", f"/{IPV6_LINK_PREFIX_BITS}") for lan in subnets]
    own = (*config.pod_cidrs, *config.service_cidrs)
    usable = tuple(subnet for subnet in subnets if not find_overlap(subnet, own))
    if docker is None:
        return LinkPlan(shared_bridge.own_bridge_name(config.network), usable)
    has_room = docker_block(config.lan, docker.docker_subnet) and not find_overlap(docker.docker_subnet, own)
    return LinkPlan(docker.docker_bridge, usable, docker.docker_subnet if has_room else "")


def docker_block(lan: str, docker_subnet: str) -> ipaddress.IPv4Network | None:
    """Return the addresses that the cluster with this LAN takes in Docker's subnet, or None if that is too small."""
    subnet = ipaddress.IPv4Network(docker_subnet or "0.0.0.0/32")
    if subnet.prefixlen > LAN_PREFIX_BITS or lan not in lan_cidrs.CANDIDATE_CIDRS:
        return None
    offset = (1 << 32 - DOCKER_RANGE_PREFIX_BITS) + (lan_cidrs.CANDIDATE_CIDRS.index(lan) << 32 - _BLOCK_PREFIX_BITS)
    return ipaddress.IPv4Network((subnet.network_address + offset, _BLOCK_PREFIX_BITS))


def describe_limits(config: ClusterConfig) -> list[str]:
    """Return a note for each part of the shared network that the cluster cannot reach because of its subnets."""
    notes = [
        f"the subnet {subnet} of cluster {one.name!r} overlaps the nodes of cluster {other.name!r}, so the two "
        "cannot reach each other; choose another subnet"
        for peer in lan_cidrs.list_peers(config)
        for one, other in ((config, peer), (peer, config))
        for lan in (other.lan, lan_ipv6_cidr(other.lan))[: 1 + (IPV6 in other.ip_families)]
        if (subnet := find_overlap(lan, (*one.pod_cidrs, *one.service_cidrs)))
    ]
    if config.docker_bridge and (plan := plan_link(config)).bridge == config.docker_bridge and not plan.docker_subnet:
        notes.append(
            f"containers on the network {config.network} cannot connect to the nodes, because its subnet "
            f"{config.docker_subnet} is smaller than a /16 or overlaps the pod or Service subnet"
        )
    return notes


class SharedNetwork:
    """Applies a cluster's `LinkPlan` to the host and to the members of its LAN. An unchanged plan runs no command."""

    def __init__(self, layout: Layout, config: ClusterConfig) -> None:
        self._layout = layout
        self._config = config
        self._attached: tuple[str, int | None, int] | None = None
        """The name and index of the bridge, and the inode of the LAN's namespace, when they were last connected."""
        self._applied: dict[str, tuple[int, LinkPlan]] = {}
        """The inode of each member's namespace, and the plan that it has."""

    def attach(self, lan_bridge: str) -> None:
        """Connect the LAN to the network's present bridge. Raises CidrInUseError, CommandError or OSError."""
        config, bridge = self._config, plan_link(self._config).bridge
        inode = os.stat(self._layout.netns_path("lan")).st_ino
        if self._attached != (bridge, shared_bridge.list_devices().get(bridge), inode):
            shared_bridge.attach(self._layout, config.lan, lan_bridge, bridge, ipv6=IPV6 in config.ip_families)
            self._attached = (bridge, shared_bridge.list_devices().get(bridge), inode)

    def sync_members(self, members: Sequence[NetworkMember]) -> None:
        """Give these members their routes and addresses on the shared link. Raises CommandError."""
        plan = plan_link(self._config)
        for member in members:
            with contextlib.suppress(FileNotFoundError):  # The member has just been removed.
                wanted = (os.stat(self._layout.netns_path(member.name)).st_ino, plan)
                if (before := self._applied.get(member.name)) != wanted:
                    name, lines = self._layout.netns_name(member.name), self._render(member, plan)
                    stale = [line for line in self._render(member, before[1]) if line not in lines] if before else []
                    netns.run_ip_batch([line.format("del") for line in stale], name, force=True)
                    netns.run_ip_batch([line.format("replace") for line in lines], name)
                    self._applied[member.name] = wanted

    def prepare_member(self, member: NetworkMember) -> None:
        """Set up a member's new namespace, which may have the inode of its last one. Raises CommandError."""
        self._applied.pop(member.name, None)
        if not member.is_node or not self._config.has_builtin_cni:
            return
        rules = ""
        for pods in self._config.pod_cidrs:
            family, lan = ip_family(pods), self._config.lan
            machine = address_in_family(translate_to_lan(lan, MACHINE_IP), family)
            ip, lan = ("ip6", lan_ipv6_cidr(lan)) if family == IPV6 else ("ip", lan)
            rules += _MASQUERADE.format(ip=ip, pods=pods, machine=machine, lan=lan)
        path = self._layout.netns_path(member.name)
        netns.run_command(["nsenter", f"--net={path}", "--", "nft", "-f", "-"], stdin=rules)

    def _render(self, member: NetworkMember, plan: LinkPlan) -> list[str]:
        """Return a member's `ip -batch` lines, with a placeholder for the verb."""
        lines = [f"route {{}} {subnet} dev eth0" for subnet in plan.subnets]
        if block := docker_block(self._config.lan, plan.docker_subnet):
            address = block[int(ipaddress.IPv4Address(member.ip)) % block.num_addresses]
            lines.append(f"addr {{}} {address}/{plan.docker_subnet.partition('/')[2]} dev eth0")
        return lines
