"""The two kinds of network that a cluster's parts can be in, behind one protocol; the configuration says which.

The supervisor makes and removes it, `argosy.deploy.network.routes` keeps its routes to pods,
`argosy.deploy.lifecycle.cleanup` removes both kinds.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from argosy.base.ip_families import IPV6
from argosy.deploy.network import machine_network
from argosy.deploy.network.lan import Lan
from argosy.deploy.network.machine_network import MachineNetwork
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.topology import NetworkMember, Topology, on_lan, on_machine


class Network(Protocol):
    """Idempotent throughout. Everything raises CommandError or OSError."""

    def ensure(self, members: Sequence[NetworkMember]) -> None:
        """Make what is missing for these members."""

    def remove_member(self, name: str) -> None:
        """What one member held goes."""

    def remove(self) -> None:
        """Everything goes."""

    def namespaces(self) -> list[str]:
        """Paths of the cluster's own namespaces that exist."""

    def set_pod_routes(self, routes: dict[str, str]) -> None:
        """Pod CIDR → node address, for the control plane."""

    def remove_pod_routes(self, cidrs: Sequence[str]) -> None: ...


def network_of(layout: Layout, config: ClusterConfig) -> Network:
    if config.is_on_lan:
        return Lan(
            layout,
            uplink=config.uplink,
            lan=config.lan,
            pods=config.pod_ranges,
            services=config.service_ranges,
            is_segmented=config.segments > 1,
            pod_bridges=config.has_own_cni,
        )
    return MachineNetwork(
        layout, config.addresses, config.pod_ranges, config.service_ranges, own_cni=config.has_own_cni
    )


def every_network(layout: Layout) -> tuple[Network, ...]:
    """For removing what is there when no configuration says which it was."""
    return Lan(layout), MachineNetwork(layout)


def topology_of(layout: Layout, config: ClusterConfig) -> Topology:
    """Where everything is."""
    if config.is_on_lan:
        return on_lan(layout, config, machine_network.surroundings())
    return on_machine(config, machine_network.surroundings(ipv6=IPV6 in config.families))
