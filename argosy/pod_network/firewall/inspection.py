"""Inspects this machine's network and firewalls without changing them."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Sequence

from argosy.base.ip_families import family_of, of_family
from argosy.base.places import TUNNEL
from argosy.pod_network.firewall import iptables_format
from argosy.pod_network.firewall.accept_rules import AcceptRules
from argosy.pod_network.firewall.filter_tables import FilterTable, native_tables
from argosy.pod_network.firewall.flows import Link
from argosy.pod_network.firewall.rules import Table
from argosy.pod_network.kernel import show


def links(addresses: Iterable[str], pod_cidrs: Sequence[str], peers: Sequence[str] = ()) -> list[Link]:
    """Return the device and subnet of each of these addresses that this machine has. Raises KernelError on failure.
    `peers` are the known addresses of other machines, which may be outside this machine's subnet.
    """
    (devices,) = show("ip", "addr show")
    found = {
        item["local"]: (device["ifname"], ipaddress.ip_network((item["local"], item["prefixlen"]), strict=False))
        for device in devices
        if device["ifname"] != TUNNEL
        for item in device["addr_info"]
        if "local" in item
    }
    result = []
    for address in addresses:
        if address in found and (pods := of_family(pod_cidrs, family_of(address))):
            device, subnet = found[address]
            same_family = [peer for peer in peers if family_of(peer) == family_of(address)]
            far = [peer for peer in same_family if ipaddress.ip_address(peer) not in subnet]
            result.append(Link(address, device, (str(subnet), *far), pods))
    return result


def firewalls(filters: Sequence[FilterTable], planned: AcceptRules | None = None) -> list[Table]:
    """Return the models of these iptables tables and of all nftables tables, as if `planned` were in place."""
    tables = [
        iptables_format.table(item.tool, item.policies, planned.applied_to(item) if planned else item.chains)
        for item in filters
    ]
    return [*tables, *native_tables(filters)]
