"""Opens packet sockets with a filter in classic BPF, so that the kernel drops what their readers do not want.

Such a socket only gets copies. When its queue is full, the kernel drops those and counts them.
"""

import ctypes
import socket
import struct
from collections.abc import Iterable
from typing import Final, NamedTuple

from argosy._base import syscalls

_ETH_P_ALL, _SOL_PACKET, _PACKET_STATISTICS, _SO_ATTACH_FILTER = 3, 263, 6, 26

# The opcodes are from linux/filter.h. "AT_X" loads relative to the index register.
LOAD, LOAD_BYTE, LOAD_AT_X, LOAD_HALF_AT_X, LOAD_BYTE_AT_X = 0x20, 0x30, 0x40, 0x48, 0x50
SET_X, SET_X_TO_IPV4_HEADER_BYTES, AND, IF_EQUAL, RETURN = 0x01, 0xB1, 0x54, 0x15, 0x06
SHIFT_RIGHT, ADD_X, COPY_TO_X = 0x74, 0x0C, 0x07
ETHER_TYPE: Final = 0xFFFFF000
PACKET_TYPE: Final = 0xFFFFF004

type Line = str | tuple[int, int] | tuple[int, int, str, str]
"""A label or an instruction. A comparison names the labels to go to if it is true and if not, or "" to go on."""


class Packet(NamedTuple):
    """An IP packet."""

    protocol: int
    source: str
    destination: str
    payload: bytes


def assemble(lines: Iterable[Line]) -> bytes:
    """Return a filter's program."""
    labels: dict[str, int] = {}
    instructions: list[tuple[int | str, ...]] = []
    for line in lines:
        if isinstance(line, str):
            labels[line] = len(instructions)
        else:
            instructions.append((*line, "", "")[:4])
    return b"".join(
        struct.pack("HBBI", code, *(labels[str(each)] - index - 1 if each else 0 for each in targets), operand)
        for index, (code, operand, *targets) in enumerate(instructions)
    )


def set_filter(capture: socket.socket, program: bytes) -> None:
    """Replace a socket's filter. Raises OSError."""
    buffer = ctypes.create_string_buffer(program)
    reference = struct.pack("HP", len(program) // 8, ctypes.addressof(buffer))
    capture.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, reference)


def open_socket(program: bytes, queue_bytes: int) -> socket.socket:
    """Return a non-blocking socket that receives IP packets from all interfaces of this namespace. Raises OSError."""
    opened = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK, 0)
    try:
        set_filter(opened, program)
        opened.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, queue_bytes)
        # Packets arrive only from now on, so none is unfiltered. Python's `bind` cannot name all interfaces.
        address = struct.pack("HHi12x", socket.AF_PACKET, socket.htons(_ETH_P_ALL), 0)
        syscalls.check_libc_result(syscalls.libc.bind(opened.fileno(), address, len(address)), "bind")
    except OSError:
        opened.close()
        raise
    return opened


def count_drops(capture: socket.socket) -> int:
    """Return how many packets did not fit into the socket's queue since the previous call."""
    _, drops = struct.unpack("II", capture.getsockopt(_SOL_PACKET, _PACKET_STATISTICS, 8))
    return int(drops)


def parse_packet(data: bytes) -> Packet:
    """Split an IP packet. Raises IndexError, ValueError or struct.error if it is malformed."""
    if data[0] >> 4 == 6:
        source, destination = (socket.inet_ntop(socket.AF_INET6, data[start : start + 16]) for start in (8, 24))
        return Packet(data[6], source, destination, data[40:])
    if struct.unpack_from(">H", data, 6)[0] & 0x1FFF:
        raise ValueError("only the first fragment has the ports")
    source, destination = (socket.inet_ntop(socket.AF_INET, data[start : start + 4]) for start in (12, 16))
    return Packet(data[9], source, destination, data[(data[0] & 15) * 4 :])
