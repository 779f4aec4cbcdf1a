"""Sorts a node's addresses into its own and those that it holds for Services. Does no I/O."""

from __future__ import annotations

import ipaddress
import json
from dataclasses import dataclass

from argosy._base.ip_families import IpFamily
from argosy._servers.pod_network import ipvs
from argosy.node_agent.proxy.lb_announcer import is_balancer_address
from argosy.node_agent.proxy.service_ports import ProxyNodeInfo, ip_family


@dataclass(frozen=True)
class NodeAddresses:
    """A node's addresses in one IP family."""

    own: frozenset[str] = frozenset()
    bound: frozenset[str] = frozenset()
    """The addresses on the IPVS device."""

    def serving_node_ports(self, family: IpFamily, node: ProxyNodeInfo) -> list[str]:
        """Return the addresses that serve NodePorts."""
        cidrs = [ipaddress.ip_network(cidr) for cidr in node.node_port_cidrs_for(family)]
        return sorted(ip for ip in self.own if not cidrs or any(ipaddress.ip_address(ip) in cidr for cidr in cidrs))


def parse_addresses(text: str, family: IpFamily) -> NodeAddresses:
    """Parse the output of `ip -json address`. IPVS cannot serve loopback or link-local addresses."""
    own: set[str] = set()
    bound: set[str] = set()
    for link in json.loads(text):
        for item in link["addr_info"]:
            if item["scope"] in ("host", "link") or ip_family(item["local"]) != family:
                continue
            if link["ifname"] == ipvs.DEVICE:
                bound.add(item["local"])
            elif not is_balancer_address(link["ifname"], item):
                own.add(item["local"])
    return NodeAddresses(frozenset(own), frozenset(bound))
