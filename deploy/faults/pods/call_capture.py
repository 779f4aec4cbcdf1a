"""A helper process that reports the calls of a cluster's pods, from copies of the packets on its nodes.

Unlike a proxy, it changes nothing about the connections, so it can watch throughout a check. Each line of its input
has the ports to watch, and each result has a `Report` for each node that has news.
"""

import contextlib
import functools
import itertools
import json
import os
import socket
import struct
import sys
from collections.abc import Iterator, Sequence
from typing import Final

import msgspec

from argosy._base import packet_socket as bpf
from argosy._base.descriptors import wait_readable
from argosy.deploy.faults import rootless_helper
from argosy.deploy.faults.pods.calls import MAX_MESSAGE_BYTES, CallReader, Report
from argosy.deploy.linux import netns
from argosy.deploy.spec.layout import Layout

MAX_PORTS: Final = 100
"""A filter cannot jump over many more comparisons."""
QUEUE_BYTES: Final = 4 << 20
PERIOD_S: Final = 0.1
MAX_BATCH: Final = 1000
"""The most packets of a node that are read in one period, so that a flood cannot keep this process busy."""
_SO_TIMESTAMP: Final = 29
_TIME: Final = struct.Struct("ll")


def _build_filter(ports: Sequence[int]) -> Iterator[bpf.Line]:
    """Keep the SYNs and data that arrive for these ports, and the first segments of HTTP responses that leave."""
    yield from (
        (bpf.LOAD, bpf.ETHER_TYPE),
        (bpf.IF_EQUAL, 0x0800, "", "IPv6"),
        (bpf.SET_X_TO_IPV4_HEADER_BYTES, 0),
        (bpf.LOAD_BYTE, 9),
        (bpf.IF_EQUAL, socket.IPPROTO_TCP, "TCP", "drop"),
        "IPv6",
        (bpf.IF_EQUAL, 0x86DD, "", "drop"),
        (bpf.SET_X, 40),
        (bpf.LOAD_BYTE, 6),
        (bpf.IF_EQUAL, socket.IPPROTO_TCP, "", "drop"),
        "TCP",
        (bpf.LOAD, bpf.PACKET_TYPE),
        (bpf.IF_EQUAL, socket.PACKET_OUTGOING, "", "arrives"),
        (bpf.LOAD_BYTE_AT_X, 12),
        (bpf.AND, 0xF0),
        (bpf.SHIFT_RIGHT, 2),
        (bpf.ADD_X, 0),
        (bpf.COPY_TO_X, 0),
        (bpf.LOAD_AT_X, 0),
        (bpf.IF_EQUAL, int.from_bytes(b"HTTP"), "", "drop"),
        (bpf.RETURN, 160),
        "arrives",
        (bpf.LOAD_BYTE_AT_X, 13),
        (bpf.AND, 0x1A),
        (bpf.IF_EQUAL, 0x02, "port", ""),  # SYN
        (bpf.IF_EQUAL, 0x18, "port", "drop"),  # PSH and ACK
        "port",
        (bpf.LOAD_HALF_AT_X, 2),
    )
    yield from ((bpf.IF_EQUAL, port, "keep", "") for port in ports[:MAX_PORTS])
    yield from ("drop", (bpf.RETURN, 0), "keep", (bpf.RETURN, MAX_MESSAGE_BYTES))


class NodeCapture:
    """The capture in this thread's network namespace. The constructor raises OSError."""

    def __init__(self, node: str, ports: Sequence[int]) -> None:
        self._node, self._reader = node, CallReader()
        self._socket = bpf.open_socket(bpf.assemble(_build_filter(ports)), QUEUE_BYTES)
        self._socket.setsockopt(socket.SOL_SOCKET, _SO_TIMESTAMP, 1)

    def watch(self, ports: Sequence[int]) -> None:
        """Watch these ports from now on."""
        bpf.set_filter(self._socket, bpf.assemble(_build_filter(ports)))

    def read(self) -> Report:
        """Return what has happened since the last call."""
        with contextlib.suppress(BlockingIOError):
            for _ in range(MAX_BATCH):
                data, extras, _, address = self._socket.recvmsg(MAX_MESSAGE_BYTES, socket.CMSG_SPACE(_TIME.size))
                with contextlib.suppress(IndexError, ValueError, struct.error):
                    if address[2] == socket.PACKET_OUTGOING:
                        self._reader.add_from_server(data)
                    else:
                        seconds, microseconds = _TIME.unpack(extras[0][2])
                        self._reader.add_from_client(data, seconds + microseconds / 1e6)
        return Report(self._node, self._reader.take_changes(), bpf.count_drops(self._socket) > 0)

    def close(self) -> None:
        """Stop capturing."""
        self._socket.close()


def _watch(layout: Layout, nodes: list[str], ports: list[int]) -> None:
    captures = [
        netns.run_in_namespace(layout.netns_path(each), functools.partial(NodeCapture, each, ports)) for each in nodes
    ]
    rootless_helper.send(result=[])
    pending = b""
    while True:
        # The caller writes only after the first result, so `sys.stdin` has buffered none of this.
        if wait_readable(sys.stdin, timeout_s=PERIOD_S):
            if not (data := os.read(sys.stdin.fileno(), 1 << 16)):
                return
            *lines, pending = (pending + data).split(b"\n")
            for line, capture in itertools.product(lines[-1:], captures):
                capture.watch(json.loads(line))
        if news := [each for each in map(NodeCapture.read, captures) if each.calls or each.has_missed]:
            rootless_helper.send(result=msgspec.to_builtins(news))


if __name__ == "__main__":
    rootless_helper.perform({"watch": _watch})
