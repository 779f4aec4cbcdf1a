"""Addresses that move between the machines of a segment: listening on one that is elsewhere, and what ARP says of it.

Load balancers' addresses are such, and the virtual IP of several control planes. Frames are those of RFC 5227.
"""

from __future__ import annotations

import contextlib
import select
import socket
from collections.abc import Iterable, Iterator
from typing import Final

PREFIX: Final = "floating:"
"""Of an address to serve on, `floating:HOST:PORT`."""
ETHER_ARP: Final = 0x0806
PROBES: Final = 3
PROBE_S: Final = 0.1
_REQUEST: Final = bytes.fromhex("0001080006040001")
_SENDER: Final = slice(28, 32)
_MOST_FRAMES: Final = 100
"""That are read for one probe: others' questions arrive, too."""
_IP_FREEBIND: Final = 15


def allow(sock: socket.socket) -> None:
    """Let a socket bind to an address that this machine does not have now."""
    sock.setsockopt(socket.IPPROTO_IP, _IP_FREEBIND, 1)


def bound(host: str, port: int) -> socket.socket:
    """A TCP socket that gets connections whenever this machine has that address. Raises OSError."""
    sock = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        allow(sock)
        sock.bind((host, port))
    except BaseException:
        sock.close()
        raise
    return sock


def announcement(hardware: bytes, address: str) -> bytes:
    """An Ethernet frame with an ARP request of the address for itself."""
    return _request(hardware, address, address)


def announce(device: str, addresses: Iterable[str]) -> None:
    """Neighbours and switches learn at once who answers now. Best effort."""
    with contextlib.suppress(OSError), _on(device) as (sock, hardware):
        for address in addresses:
            sock.send(announcement(hardware, address))


def is_taken(device: str, address: str) -> bool:
    """Whether another machine answers for it. Raises OSError."""
    with _on(device) as (sock, hardware):
        for _ in range(PROBES):
            sock.send(_request(hardware, "0.0.0.0", address))  # noqa: S104  # a probe has no sender
            for _ in range(_MOST_FRAMES):
                if not select.select([sock], [], [], PROBE_S)[0]:
                    break
                if sock.recv(64)[_SENDER] == socket.inet_aton(address):
                    return True
    return False


def _request(hardware: bytes, sender: str, target: str) -> bytes:
    head = b"\xff" * 6 + hardware + ETHER_ARP.to_bytes(2, "big")
    return head + _REQUEST + hardware + socket.inet_aton(sender) + bytes(6) + socket.inet_aton(target)


@contextlib.contextmanager
def _on(device: str) -> Iterator[tuple[socket.socket, bytes]]:
    """A socket for ARP, and the device's hardware address."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as sock:
        sock.setblocking(False)
        sock.bind((device, ETHER_ARP))
        yield sock, sock.getsockname()[4]
