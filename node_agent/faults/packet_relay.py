"""Applies network and DNS faults to the packets that the kernel queues.

The kernel need not have netem. Unlike `deploy/chaos/delay_relay.py`, which carries a whole link, the relay sees only
the packets that a fault selects, and the link keeps working if it dies.
"""

from __future__ import annotations

import contextlib
import heapq
import ipaddress
import itertools
import socket
from collections.abc import Callable
from pathlib import Path

from argosy.base.errors import describe_error
from argosy.host import Host
from argosy.node_agent.faults import packet_rules
from argosy.node_agent.faults.injection import Injection
from argosy.node_agent.faults.packet_queue import PacketQueue
from argosy.node_agent.faults.shaping import Packet, Shaper, peer_matcher


class PacketRelay:
    """Applies network and DNS faults to the packets in a netfilter queue, by delaying, dropping or changing them."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._queue: PacketQueue | None = None
        self._applied: list[Injection] | None = None
        self._rules: dict[bool, list[str]] = {}
        """The installed rules, by whether they are for IPv6. A family is missing while its rules are unknown."""
        self._shapers: dict[tuple[str, str], Shaper] = {}
        """The shapers by injection ID and direction."""
        self._routes: dict[tuple[str, bytes], list[tuple[Callable[[bytes], bool], Shaper]]] = {}
        """The peer test and the shaper of each injection, by direction and pod address."""
        self._held: list[tuple[float, int, int, Packet, bytes, set[str]]] = []
        """A heap of (due time, arrival order, packet ID, packet, original content, injection IDs)."""
        self._order = itertools.count()

    def descriptors(self) -> list[int]:
        """Return the file descriptors to poll for queued packets. The list is empty until the netfilter queue has
        been opened.
        """
        return [self._queue.fileno()] if self._queue else []

    def next_due(self) -> list[float]:
        """Return a list with the time at which the next delayed packet must be released, or an empty list if none is
        delayed.
        """
        return [self._held[0][0]] if self._held else []

    def apply(self, injections: list[Injection]) -> dict[str, str]:
        """Make exactly these network and DNS faults active, and return an error message for each that failed, by
        injection ID.
        """
        if injections == self._applied:
            return {}
        self._applied = None
        self._route(injections)
        try:
            if injections and self._queue is None:
                self._queue = PacketQueue()
            for ipv6 in (False, True):
                self._install(packet_rules.build_rules(injections, ipv6=ipv6), ipv6=ipv6)
        except OSError as error:
            self._route([])
            message = f"cannot intercept the pod's packets, which needs iptables and NFQUEUE: {describe_error(error)}"
            return {each.id: message for each in injections}
        finally:
            self.pump()
        self._applied = injections
        return {}

    def pump(self) -> None:
        """Apply the active faults to newly queued packets, and release the delayed packets whose time has come."""
        if self._queue is None:
            return
        for packet_id, data in self._queue.receive():
            packet, owners = Packet(data, self._host.clock.monotonic()), set()
            source, destination = packet.addresses
            for direction, own, other in (("Egress", source, destination), ("Ingress", destination, source)):
                for is_peer, shaper in self._routes.get((direction, own), ()):
                    if not packet.is_dropped and is_peer(other):
                        shaper.shape(packet)
                        owners.add(shaper.injection.id)
            if packet.is_dropped:
                self._queue.drop(packet_id)
            else:
                heapq.heappush(self._held, (packet.due_s, next(self._order), packet_id, packet, data, owners))
        while self._held and self._held[0][0] <= self._host.clock.monotonic():
            _, _, packet_id, packet, data, _ = heapq.heappop(self._held)
            self._queue.accept(packet_id, b"" if packet.data is data else packet.data)
            if packet.is_duplicated:
                _send_copy(packet)

    def _route(self, injections: list[Injection]) -> None:
        old, self._shapers, self._routes = self._shapers, {}, {}
        for each in injections:
            for direction in ("Egress", "Ingress") if each.direction == "Both" else (each.direction,):
                key = each.id, direction
                shaper = self._shapers[key] = old.get(key) or Shaper(each, self._host.rng)
                for address in map(ipaddress.ip_address, each.addresses):
                    self._routes.setdefault((direction, address.packed), []).append(
                        (peer_matcher(each.peers), shaper)
                    )
        # Packets that only healed faults were holding continue at once.
        active = {each.id for each in injections}
        self._held = sorted(item if item[5] & active else (0.0, *item[1:]) for item in self._held)

    def _install(self, rules: list[str], *, ipv6: bool) -> None:
        if rules == self._rules.get(ipv6):
            return
        setting = Path(f"/proc/sys/net/bridge/bridge-nf-call-ip{'6' * ipv6}tables")
        if rules and setting.read_text(encoding="ascii").strip() != "1":
            raise OSError(f"{setting} is not 1, so traffic between the pods of this node would be missed")
        self._rules.pop(ipv6, None)
        try:
            packet_rules.replace_rules(rules, ipv6=ipv6)
        except OSError:
            if rules:  # Leftover rules are harmless, and the machine may not support this family at all.
                raise
        self._rules[ipv6] = rules


def _send_copy(packet: Packet) -> None:
    family = socket.AF_INET6 if packet.is_ipv6 else socket.AF_INET
    with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_RAW) as raw:
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, packet_rules.DUPLICATE_MARK)
        raw.sendto(packet.data, socket.MSG_DONTWAIT, (socket.inet_ntop(family, packet.addresses[1]), 0))
