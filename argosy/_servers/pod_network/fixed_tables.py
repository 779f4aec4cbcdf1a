"""The nftables tables of a node that do not depend on Services or pods, and how to restore them after a flush.

The supervisor writes them before a node starts (`argosy.deploy.network`), and the node's proxy keeps them in place.
"""

import contextlib
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from argosy._base.ip_families import IPV6, first_in_family, ip_family
from argosy._base.well_known import POD_BRIDGE
from argosy._servers.pod_network.kernel import KernelError, run_command

BR_NETFILTER_SYSCTL: Final = "/proc/sys/net/bridge/bridge-nf-call-iptables"
BRIDGE_TABLE: Final = "bridge argosy-pods"
_BRIDGE_RULES: Final = """table {table} {{
  chain route {{
    type filter hook prerouting priority dstnat;
    icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert }} accept
    {routed}
  }}
  chain between {{
    type filter hook forward priority filter;
    icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert }} accept
    icmpv6 type {{ nd-router-advert, nd-redirect }} drop
    ip6 daddr fe80::/10 drop
  }}
}}"""
"""Neighbor discovery stays on the link, as ARP does. Traffic between pods' link-local addresses is dropped, because
policies do not know those addresses and they cannot be routed.
"""
_ROUTED: Final = "meta pkttype other {ip} daddr {pods} ether daddr set {address} meta pkttype set host"

MASQUERADE_TABLE: Final = "argosy"
_MASQUERADE_RULES: Final = """table {ip} {table} {{
  chain way-out {{
    type nat hook postrouting priority srcnat;
    {ip} saddr {pods} {ip} daddr != {pods} oifname != "{bridge}" masquerade
  }}
  chain kept {{
    type filter hook forward priority filter + 10;
    {ip} daddr {services} drop
  }}
  chain kept-own {{
    type filter hook output priority filter + 10;
    {ip} daddr {services} oifname != "lo" drop
  }}
}}"""
"""Outbound pod traffic is masqueraded, because only nodes and the control plane have routes to pods. The node's own
processes still see the pod's address. A packet for a Service address that the proxy's rules did not translate is
dropped, or it would leave by the machine's default route. With IPVS, the node has those addresses itself.
"""

METADATA_TABLE: Final = "inet argosy-metadata"
METADATA_ADDRESSES: Final = ("169.254.169.254", "fd00:ec2::254", "fd20:ce::254")
"""The metadata service's IPv4 address in every cloud, and its IPv6 addresses on AWS and Google Cloud."""
WIRE_SERVER_ADDRESS: Final = "168.63.129.16"
"""Azure's service for a machine's agent, which has its extensions' protected settings."""
_METADATA_RULES: Final = """table {table} {{
  chain forward {{
    type filter hook forward priority filter - 10;
    {rejections}
  }}
}}"""
_REJECTION: Final = "{ip} daddr {address} tcp dport != 53 ct direction original reject with tcp reset"
"""On Google Cloud, that address also serves DNS and sends health checks, whose replies must pass."""
_WIRE_REJECTION: Final = "ip daddr {address} tcp dport {{ 80, 32526 }} ct direction original reject with tcp reset"
"""AKS blocks the same ports. That address too serves DNS and sends health checks."""
_CHAIN: Final = re.compile(r"^\s*chain (\S+) \{\n(.*?)^\s*\}$", re.MULTILINE | re.DOTALL)


@dataclass(frozen=True)
class StaticNftTable:
    """An nftables table with fixed content, which can be compared with the kernel's and rewritten."""

    name: str
    """The table's family and name, such as `ip argosy`."""
    definition: str
    """The table in the layout that `nft list table` prints, with one rule on each line."""

    @property
    def replace_script(self) -> str:
        """The input for `nft -f` that replaces this nftables table in one transaction."""
        return f"add table {self.name}\ndelete table {self.name}\n{self.definition}\n"

    def is_intact(self) -> bool:
        """Return whether the kernel's copy of this nftables table has the expected numbers of rules and non-empty
        sets.
        """
        with contextlib.suppress(KernelError):
            return _summarize(run_command(["nft", "list", "table", *self.name.split()])) == _summarize(
                self.definition
            )
        return False

    def write(self) -> None:
        """Replace the kernel's nftables table with this one's content. Raises KernelError on failure."""
        run_command(["nft", "-f", "-"], [self.replace_script])

    def ensure(self) -> bool:
        """Write the table unless it is intact, and return whether it was written. Raises KernelError."""
        if self.is_intact():
            return False
        self.write()
        return True


def _summarize(definition: str) -> tuple[dict[str, int], int]:
    """Return an nftables table's (line count by chain name, number of non-empty sets).

    Tables are compared by these counts, because nft does not print rules exactly as they were written.
    """
    chains = {name: len(body.strip().splitlines()) for name, body in _CHAIN.findall(definition)}
    return chains, definition.count("elements = ")


def bridge_table(pod_cidrs: Sequence[str], bridge_address: str) -> StaticNftTable:
    """Return the nftables table that makes a node route the packets between its own pods instead of bridging them.

    Routed packets pass through the node's IP firewall rules, which bridged packets would bypass.
    """
    routed = [_ROUTED.format(ip=_nft_family(cidr), pods=cidr, address=bridge_address) for cidr in pod_cidrs]
    return StaticNftTable(BRIDGE_TABLE, _BRIDGE_RULES.format(table=BRIDGE_TABLE, routed="\n    ".join(routed)))


def has_br_netfilter() -> bool:
    """Return whether br_netfilter is enabled, so that traffic between bridged pods passes through the IP firewall.

    A kernel without nftables bridge tables needs this in place of `bridge_table`.
    """
    with contextlib.suppress(OSError):
        return Path(BR_NETFILTER_SYSCTL).read_bytes().strip() == b"1"
    return False


def masquerade_tables(pod_cidrs: Sequence[str], service_cidrs: Sequence[str]) -> list[StaticNftTable]:
    """Return the tables, one for each IP family, that give the pods of a machine outbound access."""
    tables = []
    for pods in pod_cidrs:
        ip, services = _nft_family(pods), first_in_family(service_cidrs, ip_family(pods))
        rules = _MASQUERADE_RULES.format(
            ip=ip, table=MASQUERADE_TABLE, pods=pods, services=services, bridge=POD_BRIDGE
        )
        tables.append(StaticNftTable(f"{ip} {MASQUERADE_TABLE}", rules))
    return tables


def metadata_table() -> StaticNftTable:
    """Return the table that keeps pods from the cloud's metadata service, where the start script has a join token.

    The machine itself, and with it every pod on its network, still reaches the service.
    """
    rejections = [_REJECTION.format(ip=_nft_family(each), address=each) for each in METADATA_ADDRESSES]
    rules = "\n    ".join([*rejections, _WIRE_REJECTION.format(address=WIRE_SERVER_ADDRESS)])
    return StaticNftTable(METADATA_TABLE, _METADATA_RULES.format(table=METADATA_TABLE, rejections=rules))


def _nft_family(cidr: str) -> str:
    return "ip6" if ip_family(cidr) == IPV6 else "ip"
