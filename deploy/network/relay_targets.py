"""Where the relay leads what it carries: written as a target, looked up anew for each connection.

A target is `HOST:PORT`; several hosts with `|` between them are tried in turn, and `HOST:PORT/TLS_PORT` has a port of
its own for connections that begin with TLS. `@NODE` is a node of the relay's cluster, `@` the first that answers of
those that run: nodes come, go and crash while the relay runs. A node is tried before other hosts. An IPv6 address
may be in brackets.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, TypeVar

from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout, node_ip, twin

CONNECT_TIMEOUT_S: Final = 5.0
NEXT_AFTER_S: Final = 0.3
"""Without an answer so long, the next host is tried beside the one before."""
ANY_NODE: Final = "@"


class Wired(asyncio.Protocol):
    """A protocol that knows its transport."""

    def __init__(self) -> None:
        self.transport: asyncio.Transport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport  # type: ignore[assignment]  # uvloop's are of their own class


End = TypeVar("End", bound=Wired)


@dataclass(frozen=True)
class Target:
    """One target as it is written."""

    host: str
    port: int
    tls_port: int = 0
    """0: connections with TLS go to the same port."""

    @classmethod
    def parse(cls, text: str) -> Target:
        """Raises ValueError."""
        host, _, ports = text.rpartition(":")
        port, _, tls_port = ports.partition("/")
        return cls(host.strip("[]"), int(port), int(tls_port or 0))

    def __str__(self) -> str:
        return f"{self.host}:{self.port}" + (f"/{self.tls_port}" if self.tls_port else "")


class Addresses:
    """Finds the addresses of targets' hosts; remembers for each which one answered last."""

    def __init__(self, name: str = "") -> None:
        """`name` is that of the cluster whose nodes are asked for."""
        self._layout = Layout(name) if name else None
        self._config: ClusterConfig | None = None
        self._read_ns = 0
        self._answered: dict[str, str] = {}

    def of(self, host: str) -> list[str]:
        """In the order in which they are to be tried. Raises ConfigError."""
        parts, last = host.split("|"), self._answered.get(host)
        nodes = [address for part in parts if part.startswith(ANY_NODE) for address in self._nodes(part[1:])]
        others = [part for part in parts if not part.startswith(ANY_NODE)]
        return [address for found in (nodes, others) for address in sorted(found, key=lambda one: one != last)]

    def answered(self, host: str, address: str) -> None:
        self._answered[host] = address

    def failed(self, host: str, address: str) -> None:
        """The next one comes first from now on."""
        found = self.of(host)
        if len(found) > 1 and address in found:
            self._answered[host] = found[(found.index(address) + 1) % len(found)]

    def _nodes(self, name: str) -> list[str]:
        config = self._current()
        if config is None:
            return []
        nodes = [item for item in config.nodes if item.is_wanted and name in ("", item.name)]
        # A Service or a pod's host port may be of either family alone.
        return [
            twin(node_ip(item.number, config.lan, config.segments), family)
            for item in nodes
            for family in config.families
        ]

    def _current(self) -> ClusterConfig | None:
        """The cluster's configuration, read anew when it has changed. Raises ConfigError."""
        if self._layout is None:
            return None
        try:
            written_ns = os.stat(self._layout.config_file).st_mtime_ns
        except OSError:
            return self._config
        if written_ns != self._read_ns:
            self._config, self._read_ns = cluster.load(self._layout), written_ns
        return self._config


async def connect(addresses: Addresses, host: str, port: int, end: Callable[[], End]) -> End:
    """A connection to the first address of `host` that answers. Raises OSError, TimeoutError."""
    loop = asyncio.get_running_loop()

    async def dial(address: str) -> End:
        async with asyncio.timeout(CONNECT_TIMEOUT_S):
            _, protocol = await loop.create_connection(end, address, port)
        addresses.answered(host, address)
        return protocol

    waiting = addresses.of(host)
    dialling: set[asyncio.Task[End]] = set()
    problem: BaseException = OSError("no such node runs")
    try:
        while waiting or dialling:
            if waiting:
                dialling.add(loop.create_task(dial(waiting.pop(0))))
            done, dialling = await asyncio.wait(
                dialling, timeout=NEXT_AFTER_S if waiting else None, return_when=asyncio.FIRST_COMPLETED
            )
            for task in done:
                error = task.exception()
                if error is None:
                    dialling |= done - {task}
                    return task.result()
                problem = error
        raise problem
    finally:
        for task in dialling:
            task.add_done_callback(_hang_up)
            task.cancel()


def _hang_up(task: asyncio.Task[End]) -> None:
    """Two may answer at the same time."""
    if not task.cancelled() and task.exception() is None and (transport := task.result().transport) is not None:
        transport.abort()
