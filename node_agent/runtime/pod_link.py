"""Makes up for what older CNI plug-ins, such as Debian's, leave undone on a pod's link.

Before 1.6 its queue has the length 0, so that a `tc` discipline which takes its limit from there drops every packet.
Before 1.7 it loses its IPv6 address when it is down for a moment.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from argosy import logs
from argosy.base import syscalls
from argosy.node_agent.runtime import cni_results

log = logs.get("node_agent.runtime.pod_link")

LINK: Final = "eth0"
QUEUE_PACKETS: Final = 1000
"""The kernel's default."""
_SIOCSIFTXQLEN: Final = 0x8943


def mend(sandbox_id: str) -> None:
    """Of a sandbox in Argosy's own network; others are left alone. The pod does without where it fails."""
    try:
        with open(f"{cni_results.FOLDER}/{cni_results.NETWORK_NAME}-{sandbox_id}-{LINK}", "rb") as file:
            links = json.load(file)["result"]["interfaces"]
        path = next(link["sandbox"] for link in links if link.get("sandbox"))
        with ThreadPoolExecutor(1) as pool:  # a thread that ends there
            pool.submit(_mend_within, path).result()
    except FileNotFoundError:
        return
    except (OSError, ValueError, KeyError, StopIteration) as error:
        log.warning("a pod's link stays as the plug-in made it", id=sandbox_id[:12], error=error)


def _mend_within(namespace: str) -> None:
    with open(namespace, "rb") as file:
        syscalls.enter_network(file.fileno())
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        fcntl.ioctl(sock, _SIOCSIFTXQLEN, struct.pack("16si20x", LINK.encode(), QUEUE_PACKETS))
    with (
        contextlib.suppress(FileNotFoundError),
        open(f"/proc/sys/net/ipv6/conf/{LINK}/keep_addr_on_down", "w", encoding="ascii") as setting,
    ):
        setting.write("1")
