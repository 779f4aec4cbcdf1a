"""Lets a real kubectl reach a simulated cluster, so that a suggested command is tested with its own arguments.

The virtual loop has no sockets. Each request is therefore read outside it, and handed to the API server's REST code
as bytes. Virtual time passes only while a request is served.
"""

import asyncio
import contextlib
import re
import socket
from typing import Any
from unittest import mock

from argosy._faults.simulation.core.shared_watches import ADMIN
from argosy.control_plane.apiserver.edges.rest import connections, start
from argosy.testing.simulated.simulation import Simulation

WATCH_S = 40.0
"""The virtual time after which a watch is cut off."""
REQUEST_GAP_S = 0.01
"""The virtual time before each request, in which the controllers catch up as they do while kubectl starts."""
_openapi_responses: dict[bytes, bytes] = {}
"""The schemas of built-in kinds by request line. They take long to build, and their URLs contain their hash."""


class _Transport(asyncio.Transport):
    def __init__(self) -> None:
        super().__init__()
        self.written = bytearray()
        self.closed = asyncio.Event()

    def write(self, data: Any) -> None:
        self.written += data

    def is_closing(self) -> bool:
        return self.closed.is_set()

    def close(self) -> None:
        self.closed.set()

    abort = close

    def _ignore(self, *_: Any, **_options: Any) -> None:
        """Do nothing, because the buffer has no limit."""

    pause_reading = resume_reading = set_write_buffer_limits = _ignore

    def get_write_buffer_size(self) -> int:
        return 0


class RestBridge:
    """Serves a simulated cluster's REST API to one connection at a time, as an administrator."""

    def __init__(self, simulation: Simulation) -> None:
        self._simulation = simulation
        self._server = simulation.run(self._start)

    async def _start(self) -> connections.Http1Server:
        api = self._simulation.cluster._server
        config = mock.Mock(wraps=api.config, **vars(api.config) | {"certificate": "unused", "key": "unused"})
        with mock.patch.object(start, "build_server_tls_context"), mock.patch.object(start.RestServer, "listen"):
            rest, _ = await start.start_rest_server(api.components, config, api._host, asyncio.Event())
        return rest._http1

    def serve(self, connection: socket.socket) -> bool:
        """Respond to one request, and return whether it was a watch."""
        with connection, connection.makefile("rb") as stream:
            line, headers = stream.readline(), b"".join(iter(lambda: stream.readline() or b"\r\n", b"\r\n"))
            if not line:
                return False
            length = re.search(rb"(?im)^content-length: (\d+)", headers)
            request = line + headers + b"Connection: close\r\n\r\n" + stream.read(int(length[1]) if length else 0)
            response = _openapi_responses.get(line) or self._simulation.run(lambda: self._respond(request))
            if line.startswith(b"GET /openapi/v3/") and b"hash=" in line:
                _openapi_responses[line] = response
            with contextlib.suppress(ConnectionError):
                connection.sendall(response)
        return b"watch=true" in line

    async def _respond(self, request: bytes) -> bytes:
        await asyncio.sleep(REQUEST_GAP_S)
        server, transport = self._server, _Transport()
        served = connections.InProcessConnection(
            server, loop=asyncio.get_running_loop(), **server._connection_options
        )
        served.user, served.client_host = ADMIN, "127.0.0.1"
        served.connection_made(transport)
        served.data_received(request)
        try:
            await asyncio.wait_for(transport.closed.wait(), WATCH_S)
        except TimeoutError:
            transport.write(b"0\r\n\r\n")  # This is the last chunk of a watch.
        served.connection_lost(None)
        return bytes(transport.written)
