"""Serves the health check NodePorts of Services with `externalTrafficPolicy: Local`.

A load balancer queries each node's healthCheckNodePort. The response is 200 if the node has an endpoint of the
Service and its rules are current, else 503. The HTTP is handwritten, to keep a web framework out of the proxy.
"""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Callable, Mapping
from typing import Final

import orjson

from argosy import logs

log = logs.get("node_agent.proxy.service_health")

REQUEST_BYTES: Final = 8192
REQUEST_TIMEOUT_S: Final = 5.0


class HealthChecks:
    """Runs one listener for each Service that has a healthCheckNodePort."""

    def __init__(self, address: str = "") -> None:
        """Listen on `address`, or on all addresses if it is empty."""
        self._address = address or None
        self._local: dict[str, int] = {}
        self._servers: dict[str, tuple[int, asyncio.Server]] = {}
        self._lock = asyncio.Lock()
        self.unopened: dict[str, int] = {}
        """The ports that could not be opened, by Service."""
        self.proxy_is_well: Callable[[], bool] = lambda: True

    @property
    def ports(self) -> Mapping[str, int]:
        return {key: port for key, (port, _) in self._servers.items()}

    async def set(self, key: str, port: int, local: int) -> None:
        """Set the port and local endpoint count of the Service `namespace/name`. Port 0 closes its listener."""
        async with self._lock:
            await self._set(key, port, local)

    async def retry(self) -> None:
        """Open the ports that could not be opened."""
        async with self._lock:
            for key, port in list(self.unopened.items()):
                await self._set(key, port, self._local[key])

    async def _set(self, key: str, port: int, local: int) -> None:
        self._local[key] = local
        self.unopened.pop(key, None)
        current = self._servers.get(key)
        if current and current[0] != port:
            del self._servers[key]
            current[1].close()
            current = None
        if not port:
            self._local.pop(key, None)
        elif current is None:
            try:
                server = await asyncio.start_server(
                    functools.partial(self._answer, key), self._address, port, limit=REQUEST_BYTES
                )
            except OSError as error:
                log.warning("health check port cannot be opened", service=key, port=port, error=error)
                self.unopened[key] = port
                return
            self._servers[key] = (port, server)

    async def close(self) -> None:
        for _, server in self._servers.values():
            server.close()
        self._servers.clear()

    async def _answer(self, key: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            async with asyncio.timeout(REQUEST_TIMEOUT_S):
                await reader.readuntil(b"\r\n\r\n")
                writer.write(self.response(key))
                await writer.drain()
        except (OSError, TimeoutError, asyncio.IncompleteReadError, asyncio.LimitOverrunError):
            pass
        finally:
            writer.close()

    def response(self, key: str) -> bytes:
        local, well = self._local.get(key, 0), self.proxy_is_well()
        namespace, _, name = key.partition("/")
        body = orjson.dumps(
            {
                "service": {"namespace": namespace, "name": name},
                "localEndpoints": local,
                "serviceProxyHealthy": well,
            }
        )
        status = b"200 OK" if local and well else b"503 Service Unavailable"
        return (
            b"HTTP/1.1 " + status + b"\r\nContent-Type: application/json\r\nX-Content-Type-Options: nosniff\r\n"
            b"X-Load-Balancing-Endpoint-Weight: " + str(local).encode() + b"\r\n"
            b"Connection: close\r\nContent-Length: " + str(len(body)).encode() + b"\r\n\r\n" + body
        )
