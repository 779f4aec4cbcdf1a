"""Manages this machine's end of the VXLAN tunnel: the device, its remote endpoints and the allowed senders.

The device has the machine's own addresses, so local and remote pods see a node or an API server at the same address.
Their replies must return through the tunnel, because routers have no routes to pods and clouds drop packets from pod
addresses. So connections that arrive through the tunnel are marked, and their replies use a separate routing table.
"""

from __future__ import annotations

import contextlib
import ipaddress
import json
import socket
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Final

from argosy.base.places import POD_BRIDGE, TUNNEL
from argosy.pod_network.fixed_tables import FixedTable
from argosy.pod_network.kernel import PROTOCOL, Kernel, KernelError, Shown, addresses_of, change, run, show
from argosy.pod_network.plan import Address, Plan, mac_of, next_hop, tunnel_mtu

PORT: Final = 4789
VNI: Final = 184
ANSWERS: Final = 184
"""The routing table for replies, and the priority of the rule that selects it."""
MARK: Final = 0x20000
TABLE: Final = "inet argosy-tunnel"
MISSING: Final = "this kernel does not support VXLAN (CONFIG_VXLAN), which is needed to reach pods on other subnets"
_NO_RULES: Final = (f"add table {TABLE}", f"delete table {TABLE}")
_RULES: Final = """table {table} {{
  set members {{ type ipv{version}_addr; elements = {{ {members} }} }}
  chain admit {{
    iifname {{ "{bridge}", "{device}" }} drop
    ct status dnat drop
    {ip} saddr @members {ip} daddr {own} accept
    drop
  }}
  chain input {{
    type filter hook input priority filter - 10;
    {ours} jump admit
  }}
  chain forward {{
    type filter hook forward priority mangle;
    {ours} {ip} daddr @members drop
    oifname "{device}" tcp flags & (syn | rst) == syn tcp option maxseg size set rt mtu
  }}
  chain answers {{
    type filter hook prerouting priority mangle;
    iifname "{device}" ct state new ct mark set ct mark | {mark}
    iifname "{bridge}" ct direction reply ct mark & {mark} != 0 meta mark set meta mark | {mark}
  }}
}}"""
"""Pods may not send to a member's tunnel port, because masquerading would give them a member's address."""
_ANSWER_RULE: Final = f"priority {ANSWERS} iif {POD_BRIDGE} fwmark {MARK:#x}/{MARK:#x} table {ANSWERS}"


def is_there() -> bool:
    return has_link(TUNNEL)


def has_link(name: str) -> bool:
    try:
        socket.if_nametoindex(name)
    except OSError:
        return False
    return True


class Tunnel:
    def __init__(self, own: Sequence[Address]) -> None:
        """`own` holds this machine's addresses. The first is the local tunnel endpoint."""
        self._own = own
        self._rules = ""
        """The nftables rules that were last written."""
        self._narrow: dict[Address, int] = {}
        """The path MTU to each remote endpoint for which a router has reported one."""

    def keep(self, plan: Plan, kernel: Kernel) -> bool:
        """Sync the tunnel's device, endpoints and rules, but not its routes. Raises KernelError on failure.
        Return whether the device was newly created, in which case it has no routes yet.
        """
        end = self._own[0]
        versions = {item.version for item in self._own} | {pods.version for pods in plan.tunnelled}
        mtu = tunnel_mtu(self._path_mtu(plan, kernel), end.version, carries_ipv6=6 in versions)
        self._guard(plan.members)
        link = kernel.links.get(TUNNEL)
        is_new = link is None or not self._fits(link, mtu, versions)
        if is_new:
            self._make(mtu, is_replaced=link is not None)
        elif link is not None and link["mtu"] != mtu:
            change("ip", [f"link set {TUNNEL} mtu {mtu}"])
        _keep_ends(set(plan.far.values()), versions)
        for version in sorted(versions):
            if not run(["ip", f"-{version}", "rule", "show", "table", str(ANSWERS)]):
                run(["ip", f"-{version}", "rule", "add", *_ANSWER_RULE.split()])
        return is_new

    def _path_mtu(self, plan: Plan, kernel: Kernel) -> int:
        """Return the smallest known path MTU to the remote endpoints. Raises KernelError on failure.

        IPv4 routers fragment oversized packets. IPv6 routers only report the MTU, which the kernel forgets after ten
        minutes and does not pass on to pods.
        """
        if self._own[0].version == 6:
            for route in json.loads(run(["ip", "-json", "-6", "route", "show", "cache"]) or "[]"):
                for metrics in route.get("metrics", ()):
                    if "mtu" in metrics:
                        self._narrow[ipaddress.ip_address(route["dst"])] = metrics["mtu"]
            self._narrow = {end: mtu for end, mtu in self._narrow.items() if end in plan.far}
        return min([kernel.link_mtu(self._own[0]), *self._narrow.values()])

    def _guard(self, members: Collection[Address]) -> None:
        end = self._own[0]
        rules = _RULES.format(
            table=TABLE,
            version=end.version,
            ip="ip" if end.version == 4 else "ip6",
            own=end,
            members=", ".join(sorted(map(str, members))),
            ours=f"udp dport {PORT} @th,96,24 {VNI}",  # Other tunnels may share the port.
            bridge=POD_BRIDGE,
            device=TUNNEL,
            mark=MARK,
        )
        table = FixedTable(TABLE, rules)
        if rules != self._rules or not table.is_intact():
            table.write()
        self._rules = rules

    def _fits(self, link: Shown, mtu: int, versions: Collection[int]) -> bool:
        """Return whether the device can be kept. One whose MTU was ever too small for IPv6 has lost IPv6."""
        has_ipv6 = any(item["family"] == "inet6" for item in link["addr_info"])
        is_own = link["address"] == mac_of(self._own[0]) and addresses_of(link) == set(self._own)
        return is_own and "UP" in link["flags"] and (has_ipv6 or 6 not in versions or link["mtu"] == mtu)

    def _make(self, mtu: int, *, is_replaced: bool) -> None:
        end = self._own[0]
        kind = f"type vxlan id {VNI} local {end} dstport {PORT} nolearning"
        removal = [f"link del {TUNNEL}"] if is_replaced else []
        try:
            change("ip", [*removal, f"link add {TUNNEL} address {mac_of(end)} mtu {mtu} {kind}"])
        except KernelError as error:
            if "Unknown device type" in str(error):
                raise KernelError(MISSING) from None
            raise
        # Use loose reverse-path filtering: peers' own addresses arrive here, but are routed through another device.
        with contextlib.suppress(OSError):
            Path(f"/proc/sys/net/ipv4/conf/{TUNNEL}/rp_filter").write_text("2", encoding="ascii")
        flags = {4: "", 6: " nodad noprefixroute"}
        addresses = [f"addr add {item} dev {TUNNEL}{flags[item.version]}" for item in self._own]
        change("ip", [*addresses, f"link set {TUNNEL} up"])


def far_ends() -> dict[str, Address]:
    """Return the addresses of the tunnel's other ends, by their MAC addresses. Raises KernelError."""
    (entries,) = show("bridge", f"fdb show dev {TUNNEL}")
    return {item["mac"]: ipaddress.ip_address(item["dst"]) for item in entries if "dst" in item}


def _keep_ends(ends: Collection[Address], versions: Collection[int]) -> None:
    """Sync the static neighbor (gateway to MAC) and FDB (MAC to endpoint) entries. Nothing is learned or flooded."""
    known = far_ends()
    wanted = {mac_of(end): end for end in ends}
    lines = [f"fdb del {mac} dev {TUNNEL}" for mac in known.keys() - wanted.keys()]
    lines += [f"fdb replace {mac} dev {TUNNEL} dst {end}" for mac, end in wanted.items() if known.get(mac) != end]
    change("bridge", lines)
    (entries,) = show("ip", f"neigh show dev {TUNNEL} nud permanent")
    present = {ipaddress.ip_address(item["dst"]) for item in entries}
    hops = {next_hop(end, version): mac for mac, end in wanted.items() for version in versions}
    lines = [f"neigh del {hop} dev {TUNNEL}" for hop in present - hops.keys()]
    lines += [f"neigh replace {hop} dev {TUNNEL} lladdr {hops[hop]} nud permanent" for hop in hops.keys() - present]
    change("ip", lines)


def route_through(end: Address, version: int) -> str:
    """Return the trailing `ip route` arguments for a route of this IP version through the tunnel."""
    hop = next_hop(end, version)
    if hop.version == 4:
        return f"via {hop} dev {TUNNEL} onlink proto {PROTOCOL}"
    return f"via inet6 {hop} dev {TUNNEL} proto {PROTOCOL}"


def remove() -> None:
    """Remove the tunnel, if it exists, with its routes and rules. Raises KernelError on failure."""
    for version in (4, 6):
        with contextlib.suppress(KernelError):
            run(["ip", f"-{version}", "rule", "del", "priority", str(ANSWERS), "table", str(ANSWERS)])
    if is_there():
        change("ip", [f"link del {TUNNEL}"])
    run(["nft", "-f", "-"], _NO_RULES)
