"""Maintains this network namespace's routes to its peers' pods, and the tunnel while any peer needs it."""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from typing import Final

from argosy import logs
from argosy.base.places import POD_BRIDGE, TUNNEL
from argosy.pod_network import tunnel
from argosy.pod_network.firewall.watch import ANYTHING, Change
from argosy.pod_network.kernel import PROTOCOL, Kernel, KernelError, Shown, change, table_of
from argosy.pod_network.plan import Peer, Plan, Range, next_hop, peer_at, plan

log = logs.get("pod_network.pod_routes")

RETRY_MIN_S: Final = 1.0
LOOK_AFTER_S: Final = 30.0
"""The resync period. Routes vanish when their link goes down briefly, and an MTU may change."""

Place = tuple[str, Range]
"""A route's table and destination."""


class PodRoutes:
    """Maintains a node's routes until `run` is cancelled. The routes stay in place after that."""

    def __init__(self, own: Sequence[str], *, always_tunnel: bool = False) -> None:
        """`own` are this machine's addresses, the primary one first."""
        self._own = peer_at(own).addresses
        self._always_tunnel = always_tunnel
        self._tunnel = tunnel.Tunnel(self._own)
        self._peers: dict[str, Peer] = {}
        self._due = asyncio.Event()

    def set_peer(self, name: str, peer: Peer | None) -> None:
        """Add or update a peer, or remove it if `peer` is None. An unchanged peer triggers no sync."""
        if peer == self._peers.get(name):
            return
        if peer is None:
            del self._peers[name]
        else:
            self._peers[name] = peer
        self._due.set()

    def notice(self, change: Change) -> None:
        """Schedule a sync if a change to the nftables rules may have removed the tunnel's rules."""
        is_removed = change.is_removal and f"{change.family} {change.table}" == tunnel.TABLE
        if (is_removed or change == ANYTHING) and tunnel.is_there():
            self._due.set()

    async def run(self, failed: Callable[[str], None] = lambda _: None, *, looks_after: bool = True) -> None:
        """Sync the routes until cancelled. Call this once all peers are known.

        Without `looks_after`, the periodic resync runs only while there is a tunnel.
        """
        retry_s = RETRY_MIN_S
        while True:
            self._due.clear()
            try:
                await asyncio.to_thread(self.apply, list(self._peers.values()))
                wait_s = LOOK_AFTER_S if looks_after or tunnel.is_there() else None
                retry_s = RETRY_MIN_S
            except KernelError as error:
                log.warning("cannot set up all routes to other nodes", error=error)
                failed(str(error))
                wait_s, retry_s = retry_s, min(2 * retry_s, LOOK_AFTER_S)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(wait_s):
                    await self._due.wait()

    def apply(self, peers: Collection[Peer]) -> None:
        """Sync the routes and tunnel, or raise KernelError. Direct routes are set even if the tunnel fails."""
        kernel = Kernel()
        wanted, present = self._plan(peers, kernel), kernel.own_routes
        try:
            if wanted.far and self._tunnel.keep(wanted, kernel):
                present = [route for route in present if route.get("dev") != TUNNEL]
        except KernelError:
            _keep_routes(Plan(wanted.direct), [route for route in Kernel().own_routes if route.get("dev") != TUNNEL])
            raise
        _keep_routes(wanted, present)
        if not wanted.far and TUNNEL in kernel.links:
            tunnel.remove()

    def _plan(self, peers: Iterable[Peer], kernel: Kernel) -> Plan:
        return plan(self._own, peers, lambda address: not self._always_tunnel and kernel.is_on_link(address))


class ControlPlaneRoutes(PodRoutes):
    """Maintains only tunnel routes, and only while the machine is not also a node, whose routes would suffice."""

    def apply(self, peers: Collection[Peer]) -> None:
        if not tunnel.has_link(POD_BRIDGE):
            super().apply(peers)

    def _plan(self, peers: Iterable[Peer], kernel: Kernel) -> Plan:
        return replace(super()._plan(peers, kernel), direct={})


def _keep_routes(wanted: Plan, routes: Iterable[Shown]) -> None:
    """Change our current `routes` in the kernel to match the plan. Raises KernelError on failure."""
    present = {(table_of(route), ipaddress.ip_network(route["dst"])): _way(route) for route in routes}
    ways: dict[Place, tuple[tuple[str, bool], str]] = {
        ("main", pods): ((str(gateway), False), f"via {gateway} proto {PROTOCOL}")
        for pods, gateway in wanted.direct.items()
    }
    through = {("main", pods): end for pods, end in wanted.tunnelled.items()}
    through |= {(str(tunnel.ANSWERS), ipaddress.ip_network(address)): end for address, end in wanted.far.items()}
    for place, end in through.items():
        version = place[1].version
        ways[place] = (str(next_hop(end, version)), True), tunnel.route_through(end, version)
    lines = [
        f"route replace {to} table {table} {words}"
        for (table, to), (way, words) in ways.items()
        if present.get((table, to)) != way
    ]
    lines += [f"route del {to} table {table} proto {PROTOCOL}" for table, to in present if (table, to) not in ways]
    change("ip", lines)
    if lines:
        log.info("routes changed", changes="; ".join(lines))


def _way(route: Shown) -> tuple[str, bool]:
    """Return a route's gateway and whether the route uses the tunnel."""
    return str(route.get("gateway") or route.get("via", {}).get("host")), route.get("dev") == TUNNEL
