"""The virtual IP of several control planes on this machine: a further address of the device that has its own.

It is added with that address's prefix, which makes it a secondary one: the kernel never sends from it unasked, so
nothing that this machine dials breaks when it goes. IPv6 has no secondary addresses; a deprecated one is passed over
in the same way.
"""

from __future__ import annotations

import ipaddress
import json
from typing import Final

from argosy.base.places import TUNNEL
from argosy.deploy.linux import netns
from argosy.deploy.network.machine_network import NoAddress
from argosy.wire import floating

LEASE: Final = "argosy-virtual-ip"
"""In kube-system; its holder is the address of the machine that has it."""


class VirtualIp:
    def __init__(self, address: str, own: str) -> None:
        """`own` is this machine's address. Raises NoAddress where the two are not of one segment, CommandError."""
        found = _interfaces()
        if own not in found:
            raise NoAddress(f"this machine does not have the address {own}")
        self._device, network = found[own]
        self._address = address
        self._is_here = address in found
        self._named = f"{address}/{network.prefixlen} dev {self._device}"
        ends = (network.network_address, network.broadcast_address)
        if ipaddress.ip_address(address) not in network or ipaddress.ip_address(address) in ends:
            raise NoAddress(f"the virtual IP {address} is not of this machine's segment, {network}")

    def is_taken(self) -> bool:
        """Whether any machine has it, this one included. Raises OSError."""
        return self._is_here or floating.is_taken(self._device, self._address)

    def hold(self, life_s: int) -> None:
        """Take or keep it for so long, and say so: a neighbour may have missed it before. Raises CommandError."""
        preferred = "0 nodad noprefixroute" if ":" in self._address else life_s
        netns.batch([f"addr replace {self._named} valid_lft {life_s} preferred_lft {preferred}"])
        floating.announce(self._device, [self._address])

    def drop(self) -> None:
        """Raises CommandError."""
        if self._address in _interfaces():
            netns.batch([f"addr del {self._named}"])


def _interfaces() -> dict[str, tuple[str, ipaddress.IPv4Network | ipaddress.IPv6Network]]:
    """Device and segment of each address of this machine."""
    return {
        item["local"]: (link["ifname"], ipaddress.ip_network((item["local"], item["prefixlen"]), strict=False))
        for link in json.loads(netns.tool(["ip", "-json", "addr", "show"]))
        if link["ifname"] != TUNNEL
        for item in link["addr_info"]
    }
