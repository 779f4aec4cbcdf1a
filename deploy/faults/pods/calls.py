"""Turns the TCP segments that one node sees into the calls that its pods make. Does no I/O.

A call is a new connection, an HTTP/1 request on a connection that has been used before, or a message of another
protocol on a connection that is being kept. So a handshake counts once, however many messages it takes.
"""

import itertools
import re
import struct
import zlib
from dataclasses import dataclass
from typing import Final

import msgspec

from argosy._base.packet_socket import parse_packet

MAX_CONNECTIONS: Final = 8192
MAX_MESSAGE_BYTES: Final = 16 << 10
MAX_KEYS: Final = 32
KEPT_S: Final = 1.0
UNSAFE_TO_REPEAT: Final = ("POST", "PATCH")
_SYN: Final = 0x02
_REQUEST_LINE: Final = re.compile(rb"([A-Z]{3,7}) \S+ HTTP/1\.[01]\r\n")
_STATUS_LINE: Final = re.compile(rb"HTTP/1\.[01] ([2-5]\d\d)")
_HOST: Final = re.compile(rb"\r\nhost: *([!-~]{1,260})\r\n", re.IGNORECASE)
_KEY: Final = re.compile(rb"(?<!\d)1\d{9}(?!\d)")
"""What a traffic probe puts in the place of `{key}`."""
_VARYING: Final = re.compile(rb"\d{4}-\d\d-\d\d[T +][\d:.%A]+|\d+\.\d+|\d{6,}|[0-9a-f-]{16,}", re.IGNORECASE)
"""Times and generated IDs, which differ even if the same work is done again."""
_IDEMPOTENCY_KEY: Final = re.compile(
    rb"(?:idempoten[-\w]*|(?:paypal|repeatability)-request-id|client_?token|dedup[-\w]*)\"? ?[:=] *\"?([^\s\"&,}]+)",
    re.IGNORECASE,
)


class Call(msgspec.Struct, array_like=True):
    """One call. It holds nothing of a message's content that could be secret."""

    number: int
    """It tells a call from the others of its node."""
    client: str
    server: str
    """The address that the client dialled, such as a ClusterIP."""
    port: int
    at_s: float
    method: str = ""
    """It is empty unless the call is plain HTTP/1."""
    host: str = ""
    status: int = 0
    """That of the response, if one has been seen."""
    keys: tuple[str, ...] = ()
    """The numbers in a POST or PATCH that could be keys of a traffic probe."""
    checksum: int = 0
    """That of its target and body, without times and generated IDs."""
    idempotency: int = 0
    """The checksum of its idempotency key, if it has one."""


class Report(msgspec.Struct):
    """What one node has seen since its last report."""

    node: str
    calls: list[Call]
    has_missed: bool
    """Whether packets came faster than they were read."""


@dataclass
class _Connection:
    sequence: int
    """That of the latest segment."""
    opened_s: float = 0.0
    call: Call | None = None
    message: bytes = b""


class CallReader:
    """Follows the connections of one node by their clients' ends, which no Service translates."""

    def __init__(self) -> None:
        self._connections: dict[tuple[str, int], _Connection] = {}
        self._numbers = itertools.count()
        self._changed: dict[int, Call] = {}

    def add_from_client(self, data: bytes, now_s: float) -> None:
        """Take in an IP packet with a SYN or with data. Raises IndexError, ValueError or struct.error."""
        packet = parse_packet(data)
        client_port, port, sequence, offset, flags = struct.unpack_from(">HHI4xBB", packet.payload)
        end, content = (packet.source, client_port), packet.payload[(offset >> 4) * 4 :]
        known = self._connections.get(end)
        # A node sees a segment on several interfaces, and again if it is retransmitted.
        if known and (known.sequence == sequence or (not flags & _SYN and (sequence - known.sequence) & 1 << 31)):
            return
        connection = known if known and not flags & _SYN else _Connection(sequence, now_s if flags & _SYN else 0.0)
        self._connections.pop(end, None)
        self._connections[end], connection.sequence = connection, sequence
        if len(self._connections) > MAX_CONNECTIONS:
            del self._connections[next(iter(self._connections))]
        line, call = _REQUEST_LINE.match(content), connection.call
        is_http = call is not None and bool(call.method)
        if call is None or (is_http if line else not is_http and now_s - connection.opened_s >= KEPT_S):
            call = connection.call = Call(next(self._numbers), packet.source, packet.destination, port, now_s)
            self._changed[call.number] = call
        if line:
            host = _HOST.search(content)
            call.at_s, call.method, call.host = now_s, line[1].decode(), host[1].decode() if host else ""
            self._changed[call.number], connection.message = call, b""
        if call.method in UNSAFE_TO_REPEAT and len(connection.message) < MAX_MESSAGE_BYTES:
            connection.message += content
            self._changed[call.number] = call
            _describe_message(call, connection.message)

    def add_from_server(self, data: bytes) -> None:
        """Take in an IP packet that begins an HTTP response. Raises IndexError, ValueError or struct.error."""
        packet = parse_packet(data)
        client_port, offset = struct.unpack_from(">2xH8xB", packet.payload)
        connection = self._connections.get((packet.destination, client_port))
        line = _STATUS_LINE.match(packet.payload, (offset >> 4) * 4)
        if line and connection and (call := connection.call) and call.keys and not call.status:
            call.status, connection.message = int(line[1]), b""
            self._changed[call.number] = call

    def take_changes(self) -> list[Call]:
        """Return the calls that are new, or about which more is known, since the last time."""
        changed, self._changed = self._changed, {}
        return list(changed.values())


def _describe_message(call: Call, message: bytes) -> None:
    headers, _, body = message.partition(b"\r\n\r\n")
    call.keys = tuple(dict.fromkeys(each.decode() for each in _KEY.findall(message)))[:MAX_KEYS]
    call.checksum = zlib.crc32(_VARYING.sub(b"", headers.partition(b"\r\n")[0] + body))
    found = _IDEMPOTENCY_KEY.search(message)
    call.idempotency = zlib.crc32(found[1]) if found else 0
