"""Turns the packets that `capture.py` passes into a pod's connections and lookups. Does no I/O."""

import contextlib
import socket
import struct
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from argosy._base.packet_socket import Packet, parse_packet
from argosy._diagnosis.pod_facts import ConnectionOutcome, Connections, PodFacts, Protocol
from argosy.node_agent.observation.history import History, put_bounded
from argosy.node_agent.observation.lookups import LookupTracker

HANDSHAKE_TIMEOUT_S: Final = 2.0
MAX_HANDSHAKES: Final = 128
FIRST_EPHEMERAL_PORT: Final = 32768
_SYN, _RST, _ACK = 0x02, 0x04, 0x10
_PORT_UNREACHABLE: Final[dict[int, int]] = {socket.IPPROTO_ICMP: 3, socket.IPPROTO_ICMPV6: 4}


@dataclass
class _Handshake:
    """A connection that the pod has begun to open."""

    address: str
    port: int
    sequence: int
    sent_s: float
    is_counted: bool = False
    """Whether it is in the history as unanswered. It is kept, so that its retransmissions are not counted again."""


class TrafficTracker:
    """Follows the captured packets of one pod, starting from the connections and lookups in `earlier`."""

    def __init__(self, search_domains: Sequence[str], earlier: PodFacts) -> None:
        self._connections = History[Connections](earlier.connections)
        self._lookups = LookupTracker(search_domains, earlier.lookups)
        self._handshakes: dict[int, _Handshake] = {}
        """By the pod's port alone, because a service mesh's NAT changes the other end between SYN and response."""
        self._is_sampled = earlier.is_sampled

    def add_packet(self, data: bytes, now_s: float) -> None:
        """Take in an IP packet, and ignore it if it is malformed."""
        with contextlib.suppress(IndexError, ValueError, struct.error):
            packet = parse_packet(data)
            if packet.protocol == socket.IPPROTO_TCP:
                self._add_segment(packet, now_s)
            elif packet.protocol == socket.IPPROTO_UDP:
                source_port, destination_port = struct.unpack_from(">HH", packet.payload)
                port, server = (
                    (destination_port, packet.source) if source_port == 53 else (source_port, packet.destination)
                )
                self._lookups.add_message(packet.payload[8:], port, server, now_s)
            else:
                self._add_error(packet, now_s)

    def catch_up(self, now_s: float, *, has_missed_packets: bool) -> None:
        """Count what has waited too long for a response. Call this whenever the capture's queue has been emptied."""
        if has_missed_packets:
            self._is_sampled = True
            self._handshakes = {port: each for port, each in self._handshakes.items() if each.is_counted}
            self._lookups.forget_unfinished()
        self._lookups.expire(now_s)
        for each in self._handshakes.values():
            if not each.is_counted and now_s - each.sent_s >= HANDSHAKE_TIMEOUT_S:
                each.is_counted = True
                self._record("TCP", each.address, each.port, "unanswered", each.sent_s)

    def report(self, now_s: float) -> PodFacts:
        """Return the connections and lookups so far."""
        return PodFacts(
            connections=self._connections.list_entries(),
            lookups=self._lookups.list_lookups(now_s),
            is_sampled=self._is_sampled,
        )

    def _add_segment(self, packet: Packet, now_s: float) -> None:
        source_port, destination_port, sequence, flags = struct.unpack_from(">HHI5xB", packet.payload)
        if not flags & _ACK:
            known = self._handshakes.get(source_port)
            if known is None or known.sequence != sequence:
                if known is None and len(self._handshakes) == MAX_HANDSHAKES:
                    self._is_sampled |= not next(iter(self._handshakes.values())).is_counted
                handshake = _Handshake(packet.destination, destination_port, sequence, now_s)
                put_bounded(self._handshakes, source_port, handshake, MAX_HANDSHAKES)
        elif self._handshakes.pop(destination_port, None) or flags & _SYN:
            self._record("TCP", packet.source, source_port, "refused" if flags & _RST else "connected", now_s)

    def _add_error(self, packet: Packet, now_s: float) -> None:
        """Take in an ICMP Destination Unreachable, which quotes the packet that caused it."""
        is_refusal = packet.payload[1] == _PORT_UNREACHABLE[packet.protocol]
        if packet.protocol == socket.IPPROTO_ICMP and packet.payload[1] == 4:
            return  # Fragmentation Needed only lowers the MTU.
        outcome: ConnectionOutcome = "refused" if is_refusal else "unreachable"
        sent = parse_packet(packet.payload[8:])
        source_port, port = struct.unpack_from(">HH", sent.payload)
        if sent.protocol == socket.IPPROTO_TCP:
            # A SYN to a neighbour that does not exist never leaves, so only the quoted flags show what it was.
            if self._handshakes.pop(source_port, None) or sent.payload[13] & (_SYN | _ACK) == _SYN:
                self._record("TCP", sent.destination, port, outcome, now_s)
        elif sent.protocol == socket.IPPROTO_UDP and port < FIRST_EPHEMERAL_PORT:
            self._record("UDP", sent.destination, port, outcome, now_s)  # Others are replies to a client that left.

    def _record(self, protocol: Protocol, address: str, port: int, outcome: ConnectionOutcome, at_s: float) -> None:
        self._connections.add(Connections(protocol, address, port, outcome, 1, at_s, at_s))
