"""A real nginx that serves a test's Gateways on loopback addresses."""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import http.client
import socket
import ssl
import time
from pathlib import Path

from argosy.control_plane.ingress import nginx_config, routes
from argosy.control_plane.ingress.gateway import nginx as writing
from argosy.control_plane.ingress.nginx_process import Nginx
from argosy.control_plane.ingress.secret_files import SecretFile
from tests.ports import free_ports
from tests.unit.control_plane.ingress.edge import READY_S, Answer, exchange
from tests.unit.control_plane.ingress.gateway.world import RANGE, World

FIRST = "127.77.0.1"
"""The oldest Gateway's address."""


class Front(World):
    """Gateway API objects served by a real nginx, whose Services lead to the servers of `edge.backends`."""

    def __init__(self, folder: Path, servers: dict[str, str]) -> None:
        super().__init__()
        self.nginx = Nginx(str(folder))
        self.port, self.other_port, *self._ingress_ports = free_ports(4)
        self.file = self._keep
        for name, address in servers.items():
            self.service(name, address)

    def _keep(self, kind: str, content: bytes) -> str:
        want = SecretFile(kind, "", hashlib.sha256(content).hexdigest())
        return asyncio.run(self.nginx.keep_files({want: content})).get(want, "")

    def serve(self) -> None:
        """Start nginx with the current objects. Call this only once."""
        text = nginx_config.text(
            routes.Routes({}, {}, {}),
            folder=self.nginx.folder,
            ip="127.0.0.1",
            http_port=self._ingress_ports[0],
            https_port=self._ingress_ports[1],
            workers=1,
            addition=writing.addition(self.plan(), RANGE, "", self.nginx.stream_module() or ""),
        )
        asyncio.run(self.nginx.apply(text))
        until = time.monotonic() + READY_S
        while not self.nginx.workers:
            assert time.monotonic() < until, "nginx does not listen"
            time.sleep(0.005)

    def connect(self, port: int = 0, ip: str = FIRST) -> socket.socket:
        return socket.create_connection((ip, port or self.port), timeout=READY_S)

    def ask(
        self, path: str = "/", host: str = "a.test", *, method: str = "", body: bytes | None = None, **headers: str
    ) -> Answer:
        """Send an HTTP request to the oldest Gateway. The keyword `x_a` becomes the header `x-a`."""
        sent = {"Host": host, **{name.replace("_", "-"): value for name, value in headers.items()}}
        return exchange(http.client.HTTPConnection(FIRST, self.port, timeout=READY_S), path, body, sent, method)

    def ask_tls(self, name: str, trusted: tuple[bytes, bytes], host: str = "", client: Path | None = None) -> Answer:
        """Send an HTTPS request with SNI `name`. Raise OSError if the handshake fails."""
        context = ssl.create_default_context(cadata=trusted[0].decode())
        if client:
            context.load_cert_chain(client)
        connection = http.client.HTTPConnection(FIRST, self.port, timeout=READY_S)
        with contextlib.closing(self.connect()) as plain:
            connection.sock = context.wrap_socket(plain, server_hostname=name)
        return exchange(connection, "/", None, {"Host": host or name})
