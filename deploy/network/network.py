"""The common interface of a cluster's two kinds of network: a private LAN, or the host's own.

The supervisor creates and removes it, `argosy.deploy.network.routes` maintains its pod routes, and
`argosy.deploy.lifecycle.cleanup` removes both kinds.
"""

import contextlib
from collections.abc import Sequence
from dataclasses import replace
from typing import Protocol

from argosy._base.ip_families import IPV6
from argosy.deploy.network import machine_link, machine_network
from argosy.deploy.network.lan import Lan
from argosy.deploy.network.machine_network import MachineNetwork
from argosy.deploy.network.shared_network import SharedNetwork
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import MACHINE_IP, Layout, address_in_family, translate_to_lan
from argosy.deploy.spec.topology import NetworkMember, Topology, build_host_topology, build_lan_topology


class ClusterNetwork(Protocol):
    """Sets up and removes the network of a cluster: either a private LAN of namespaces, or the host's own network.

    All methods are idempotent, and raise CommandError or OSError on failure.
    """

    def ensure_members(self, members: Sequence[NetworkMember]) -> None:
        """Create the namespaces, links and settings that these etcd members, control planes and nodes still lack."""

    def remove_member(self, name: str) -> None:
        """Remove what was set up in the network for the named etcd member, control plane or node."""

    def disconnect_members(self, names: Sequence[str]) -> None:
        """Take down the links of these members, as if their cables were pulled. The host's own link stays up."""

    def connect_members(self, names: Sequence[str]) -> None:
        """Undo `disconnect_members` for those of these members that still have a link."""

    def remove(self) -> None:
        """Remove the whole network."""

    def namespace_paths(self) -> list[str]:
        """Return the paths of the cluster's existing namespaces."""

    def set_pod_routes(self, routes: dict[str, str]) -> None:
        """Route each pod CIDR to its node's address, for the control plane."""

    def remove_pod_routes(self, cidrs: Sequence[str]) -> None:
        """Delete the routes to these pod CIDRs."""
        ...


def build_network(layout: Layout, config: ClusterConfig) -> ClusterNetwork:
    """Return the object that manages the cluster's network: a private LAN of namespaces, or the host's own
    network.
    """
    if config.is_on_lan:
        return Lan(
            layout,
            uplink=config.uplink,
            lan=config.lan,
            pods=config.pod_cidrs,
            services=config.service_cidrs,
            is_segmented=config.segments > 1,
            pod_bridges=config.has_builtin_cni,
            shared=SharedNetwork(layout, config) if config.network else None,
        )
    return MachineNetwork(
        layout,
        config.addresses,
        config.pod_cidrs,
        config.service_cidrs,
        own_cni=config.has_builtin_cni,
        uses_ipvs=config.proxy_mode == "ipvs",
        is_in_cloud=any(node.is_in_cloud for node in config.nodes),
    )


def check_names_are_free(layout: Layout, config: ClusterConfig) -> None:
    """Raise CommandError if somebody else has a namespace or device with a name that the cluster's LAN needs."""
    if config.is_on_lan:
        members = build_topology(layout, config).network_members
        Lan(layout).check_names_are_free(["lan", *(member.name for member in members)])
        machine_link.check_name_is_free(layout)


def all_network_kinds(layout: Layout) -> tuple[ClusterNetwork, ...]:
    """Return both kinds of network, for cleanup when the configuration is gone."""
    return Lan(layout), MachineNetwork(layout)


def build_topology(layout: Layout, config: ClusterConfig) -> Topology:
    """Return the addresses, ports and network namespaces of the cluster's components, using the host's current DNS
    settings.
    """
    if config.is_on_lan:
        topology = build_lan_topology(layout, config, machine_network.read_host_dns_config())
    else:
        topology = build_host_topology(config, machine_network.read_host_dns_config(ipv6=IPV6 in config.ip_families))
    dns = topology.dns and replace(topology.dns, host_addresses=find_host_addresses(config))
    return replace(topology, dns=dns)


def find_host_addresses(config: ClusterConfig) -> tuple[str, ...]:
    """Return the addresses at which the cluster's pods reach the host, or none if they may not."""
    if not config.is_on_lan:
        return config.addresses
    if config.network:
        machine = translate_to_lan(config.lan, MACHINE_IP)
        return tuple(address_in_family(machine, family) for family in config.ip_families)
    if not config.uplink:
        return ()
    found = []
    # The uplink hides the host's loopback, but reaches its other addresses like those of any machine.
    for family in config.ip_families:
        with contextlib.suppress(machine_network.HostAddressError):
            found.append(machine_network.find_source_address(family=family))
    return tuple(found)
