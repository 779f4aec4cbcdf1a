"""This machine's end of the VXLAN tunnel: its device, the far ends that it knows, and who may send into it.

The device has the machine's own addresses, so pods see a node or an API server by the same address from near and far.
Their answers must come back through the tunnel, as routers know no pods and clouds drop what they send: connections
that came out of it are marked, and their answers are routed by a table of their own.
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
"""The routing table for answers, and the priority of the rule that leads to it."""
MARK: Final = 0x20000
TABLE: Final = "inet argosy-tunnel"
MISSING: Final = "this kernel lacks VXLAN (CONFIG_VXLAN), which pods of other segments are reached by"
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
"""Pods are kept from sending to a member's port, because masquerading would give them a member's address."""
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
        """It runs from the first of this machine's addresses."""
        self._own = own
        self._rules = ""
        """As last written."""
        self._narrow: dict[Address, int] = {}
        """The MTU on the way to far ends, where a router has told of one."""

    def keep(self, plan: Plan, kernel: Kernel) -> bool:
        """Everything but routes; whether the device is new, and so has none. Raises KernelError."""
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
        """IPv4's routers cut up what is too large for the way ahead. IPv6's only say so, and the kernel, which
        forgets it after ten minutes, does not tell pods. Raises KernelError."""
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
            ours=f"udp dport {PORT} @th,96,24 {VNI}",  # the port may carry others' tunnels, too
            bridge=POD_BRIDGE,
            device=TUNNEL,
            mark=MARK,
        )
        table = FixedTable(TABLE, rules)
        if rules != self._rules or not table.is_intact():
            table.write()
        self._rules = rules

    def _fits(self, link: Shown, mtu: int, versions: Collection[int]) -> bool:
        """A device that was once too small for IPv6 has lost it."""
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
        # Loose: peers' own addresses come out of it, though the route to them is another.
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
    """From a route's gateway to a MAC, and from that to the far end. Nothing is learnt, and nothing flooded."""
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
    """The end of the command for a route of that IP version."""
    hop = next_hop(end, version)
    if hop.version == 4:
        return f"via {hop} dev {TUNNEL} onlink proto {PROTOCOL}"
    return f"via inet6 {hop} dev {TUNNEL} proto {PROTOCOL}"


def remove() -> None:
    """With its routes. One that is not there is fine. Raises KernelError."""
    for version in (4, 6):
        with contextlib.suppress(KernelError):
            run(["ip", f"-{version}", "rule", "del", "priority", str(ANSWERS), "table", str(ANSWERS)])
    if is_there():
        change("ip", [f"link del {TUNNEL}"])
    run(["nft", "-f", "-"], _NO_RULES)
