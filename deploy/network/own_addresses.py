"""Determines this machine's addresses in a multi-machine cluster, one per IP family."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from argosy.base.ip_families import IPV4, IPV6, family_of, of_family
from argosy.base.places import TUNNEL
from argosy.deploy.linux import netns
from argosy.deploy.network import machine_network
from argosy.deploy.network.machine_network import NoAddress
from argosy.deploy.spec.cluster import ClusterConfig

_PASSING: Final = ("temporary", "deprecated", "tentative", "secondary")
"""The flags that make an address unsuitable as a node's address."""


def known(given: str, flag: str, towards: str = "", family: str = IPV4) -> tuple[str, ...]:
    """Return the comma-separated addresses in `given`, or else one chosen by routing. Raises NoAddress."""
    parts = [part.strip() for part in given.split(",") if part.strip()] or [_routed(towards, family)]
    found = tuple(machine_network.check_address(part, flag) for part in parts)
    if len(set(map(family_of, found))) < len(found):
        raise NoAddress(f"{flag} {given}: give at most one address per IP family")
    return found


def placed(config: ClusterConfig, addresses: Sequence[str], flag: str, *, are_given: bool) -> ClusterConfig:
    """Return the configuration with these host addresses. If one of the cluster's IP families is missing, use an
    address from the same network interface.
    Raises NoAddress or CommandError.
    """
    for address in addresses:
        if are_given and family_of(address) not in config.families:
            raise NoAddress(f"{flag} {address}: the cluster has {config.families[0]} only")
    found = [of_family(addresses, family) or _beside(addresses[0], family, flag) for family in config.families]
    return replace(config, address=found[0], second_address="".join(found[1:]))


def _routed(towards: str, family: str) -> str:
    """Return the source address towards a host, falling back to the other IP family."""
    try:
        return machine_network.own_address(towards, family)
    except NoAddress as error:
        try:
            return machine_network.own_address(towards, IPV4 if family == IPV6 else IPV6)
        except NoAddress:
            raise error from None


def _beside(address: str, family: str, flag: str) -> str:
    for link in json.loads(netns.tool(["ip", "-json", "addr", "show", "scope", "global"])):
        items = [item for item in link.get("addr_info", ()) if item]
        if link.get("ifname") != TUNNEL and any(item["local"] == address for item in items):
            lasting = [item["local"] for item in items if not any(item.get(name) for name in _PASSING)]
            if found := of_family(lasting, family):
                return found
    raise NoAddress(
        f"the cluster uses {family}, but this machine has no such address on the interface of {address}; pass "
        f"{flag} one address per family, separated by a comma"
    )
