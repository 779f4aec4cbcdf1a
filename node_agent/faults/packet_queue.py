"""A netfilter queue (NFQUEUE): the kernel holds each queued packet until this process accepts or drops it.

The message formats are those of linux/netfilter/nfnetlink_queue.h.
"""

from __future__ import annotations

import errno
import os
import socket
import struct
from collections.abc import Iterator
from typing import Final

QUEUE_NUMBER: Final = 4180
MAX_HELD_PACKETS: Final = 16_384
"""The kernel drops further packets, as a link with full buffers does."""
BUFFER_BYTES: Final = 8 << 20
BATCH: Final = 64
_NETLINK_NETFILTER, _SO_RCVBUFFORCE, _SOL_NETLINK, _NETLINK_NO_ENOBUFS = 12, 33, 270, 5
_ERROR, _PACKET, _VERDICT, _CONFIG = 2, 0x300, 0x301, 0x302
_REQUEST, _ACK = 1, 4
_PACKET_HEADER, _VERDICT_HEADER, _PAYLOAD = 1, 2, 10
_COMMAND, _PARAMETERS, _MAX_LENGTH = 1, 2, 3
_BIND, _COPY_PACKET = 1, 2
_HEADER_BYTES: Final = 20
_MAX_MESSAGE_BYTES: Final = 1 << 17


class PacketQueue:
    """A netfilter queue (NFQUEUE), in which the kernel holds packets until this process accepts or drops them."""

    def __init__(self) -> None:
        """Open a netlink socket and bind it to the netfilter queue. Raises OSError on failure.

        The kernel splits large offloaded segments and completes checksums before it queues packets for this socket.
        """
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_NETFILTER)
        try:
            try:
                self._socket.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, BUFFER_BYTES)
            except PermissionError:  # In a user namespace, net.core.rmem_max is the limit.
                self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
            self._socket.setsockopt(_SOL_NETLINK, _NETLINK_NO_ENOBUFS, 1)
            settings = (
                _attribute(_COMMAND, struct.pack(">BxH", _BIND, 0)),
                _attribute(_PARAMETERS, struct.pack(">IB", 0xFFFF, _COPY_PACKET)),
                _attribute(_MAX_LENGTH, struct.pack(">I", MAX_HELD_PACKETS)),
            )
            self._send(_CONFIG, b"".join(settings), _ACK)
            response = self._socket.recv(_MAX_MESSAGE_BYTES)
            kind, code = struct.unpack_from("=4xH10xi", response)
            if kind != _ERROR:
                self._accept_unseen(response)
            elif code:
                raise OSError(-code, os.strerror(-code))
        except OSError:
            self._socket.close()
            raise

    def fileno(self) -> int:
        return self._socket.fileno()

    def receive(self) -> Iterator[tuple[int, bytes]]:
        """Yield the ID and content of a limited number of waiting IP packets, without blocking."""
        for _ in range(BATCH):
            try:
                message = self._socket.recv(_MAX_MESSAGE_BYTES, socket.MSG_DONTWAIT)
            except OSError as error:
                if error.errno in (errno.EAGAIN, errno.ENOBUFS):
                    return
                raise
            if packet := _parse(message):
                yield packet

    def accept(self, packet_id: int, replacement: bytes = b"") -> None:
        """Let a packet continue, with new content if `replacement` is given."""
        content = _attribute(_PAYLOAD, replacement) if replacement else b""
        self._send(_VERDICT, _attribute(_VERDICT_HEADER, struct.pack(">II", 1, packet_id)) + content)

    def drop(self, packet_id: int) -> None:
        self._send(_VERDICT, _attribute(_VERDICT_HEADER, struct.pack(">II", 0, packet_id)))

    def _accept_unseen(self, message: bytes) -> None:
        """Accept the packet in a netlink message that arrived while this socket was still binding to the netfilter
        queue.

        This can happen if a previous fault injector process left its iptables rules behind. Other messages are
        ignored.
        """
        if packet := _parse(message):
            self.accept(packet[0])

    def _send(self, kind: int, attributes: bytes, flags: int = 0) -> None:
        header = struct.pack("=IHHII", _HEADER_BYTES + len(attributes), kind, _REQUEST | flags, 0, 0)
        self._socket.send(header + struct.pack(">BBH", socket.AF_UNSPEC, 0, QUEUE_NUMBER) + attributes)


def _attribute(kind: int, value: bytes) -> bytes:
    return struct.pack("=HH", 4 + len(value), kind) + value + bytes(-len(value) % 4)


def _parse(message: bytes) -> tuple[int, bytes] | None:
    """Return the ID and content of the packet in a netlink message, or None for any other message."""
    end, kind = struct.unpack_from("=IH", message)
    offset, values = _HEADER_BYTES, {}
    while kind == _PACKET and offset + 4 <= end:
        length, name = struct.unpack_from("=HH", message, offset)
        values[name] = message[offset + 4 : offset + length]
        offset += max(4, length + -length % 4)
    return (int.from_bytes(values[_PACKET_HEADER][:4]), values[_PAYLOAD]) if _PAYLOAD in values else None
