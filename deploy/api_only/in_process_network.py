"""Lets the components of a single-process control plane call each other without sockets.

All other addresses are served and dialed on the real network.
"""

from __future__ import annotations

from collections.abc import Iterable

from argosy._wire.memory import MemoryHost
from argosy._wire.rpc import Channel, Methods, Network, Server, Tls


class InProcessNetwork:
    """An RPC network that handles calls to the `inside` addresses in memory, and all others on the real network."""

    def __init__(self, inner: MemoryHost, inside: Iterable[str], outer: Network) -> None:
        self._inner, self._inside, self._outer = inner, frozenset(inside), outer

    async def serve(self, address: str, methods: Methods, tls: Tls | None = None) -> Server:
        """Start an RPC server at `address`: in memory if the address is internal to this process, else on a
        socket.
        """
        return await self._network_for(address).serve(address, methods, tls)

    def dial(self, address: str, tls: Tls | None = None) -> Channel:
        """Return an RPC channel to `address`: in memory if the address is internal to this process, else over a
        socket.
        """
        return self._network_for(address).dial(address, tls)

    def _network_for(self, address: str) -> Network:
        return self._inner if address in self._inside else self._outer
