"""Opens the packet socket that receives a pod's outgoing TCP handshakes and DNS queries, and the responses to them.

The kernel filters and queues the packets, so data and incoming connections never reach the kubelet.
"""

import socket
from typing import Final

from argosy._base import packet_socket as bpf

SNAP_BYTES: Final = 640
"""How much of each packet is kept, which is enough for the headers and a classic DNS message."""
QUEUE_BYTES: Final = 256 << 10

_FILTER: Final[tuple[bpf.Line, ...]] = (
    (bpf.LOAD, bpf.ETHER_TYPE),
    (bpf.IF_EQUAL, 0x0800, "", "IPv6"),
    (bpf.SET_X_TO_IPV4_HEADER_BYTES, 0),
    (bpf.LOAD_BYTE, 9),
    (bpf.IF_EQUAL, socket.IPPROTO_TCP, "TCP", "not TCP"),
    "IPv6",
    (bpf.IF_EQUAL, 0x86DD, "", "drop"),
    (bpf.SET_X, 40),
    (bpf.LOAD_BYTE, 6),
    (bpf.IF_EQUAL, socket.IPPROTO_TCP, "", "not TCP"),
    "TCP",
    (bpf.LOAD_BYTE_AT_X, 13),
    (bpf.AND, 0x16),
    (bpf.IF_EQUAL, 0x10, "drop", ""),  # Nearly all packets have only ACK, so they leave first.
    (bpf.IF_EQUAL, 0x02, "if sent", ""),  # SYN
    (bpf.IF_EQUAL, 0x12, "if received", ""),  # SYN and ACK
    (bpf.IF_EQUAL, 0x14, "", "drop"),  # RST and ACK, which refuse a connection if the sequence number is 0.
    (bpf.LOAD_AT_X, 4),
    (bpf.IF_EQUAL, 0, "if received", "drop"),
    "not TCP",
    (bpf.IF_EQUAL, socket.IPPROTO_UDP, "", "not UDP"),
    (bpf.LOAD_HALF_AT_X, 0),
    (bpf.IF_EQUAL, 53, "if received", ""),
    (bpf.LOAD_HALF_AT_X, 2),
    (bpf.IF_EQUAL, 53, "if sent", "drop"),
    "not UDP",
    (bpf.IF_EQUAL, socket.IPPROTO_ICMP, "", "not ICMP"),
    (bpf.LOAD_BYTE_AT_X, 0),
    (bpf.IF_EQUAL, 3, "if received", "drop"),  # Destination Unreachable
    "not ICMP",
    (bpf.IF_EQUAL, socket.IPPROTO_ICMPV6, "", "drop"),
    (bpf.LOAD_BYTE_AT_X, 0),
    (bpf.IF_EQUAL, 1, "if received", "drop"),
    # A packet on the loopback interface passes twice, once as sent and once as received.
    "if sent",
    (bpf.LOAD, bpf.PACKET_TYPE),
    (bpf.IF_EQUAL, 4, "keep", "drop"),  # PACKET_OUTGOING
    "if received",
    (bpf.LOAD, bpf.PACKET_TYPE),
    (bpf.IF_EQUAL, 0, "keep", "drop"),  # PACKET_HOST
    "keep",
    (bpf.RETURN, SNAP_BYTES),
    "drop",
    (bpf.RETURN, 0),
)
_PROGRAM: Final = bpf.assemble(_FILTER)


def open_capture() -> socket.socket:
    """Return a non-blocking socket for all interfaces of this namespace. Raises OSError."""
    return bpf.open_socket(_PROGRAM, QUEUE_BYTES)
