"""Tests for querying a Prometheus that requires HTTPS and authentication."""

from __future__ import annotations

import asyncio
import ssl
from pathlib import Path

import pytest

from argosy.control_plane.metrics.adapter.prometheus_access import access
from argosy.host import real_host
from argosy.wire import pki
from argosy.wire.http import StreamHttp
from argosy.wire.prometheus import HttpCredentials, Prometheus, PrometheusError

ANSWER = b'{"status":"success","data":{"resultType":"scalar","result":[1,"7"]}}'
HEAD = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(ANSWER)


def ask(folder: Path, spoken: HttpCredentials) -> tuple[float, bytes]:
    """Query a local HTTPS server, and return the value and the request headers it received."""
    heads: list[bytes] = []

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        heads.append(await reader.readuntil(b"\r\n\r\n"))
        writer.write(HEAD + ANSWER)
        await writer.drain()
        writer.close()

    async def main() -> float:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(folder / "server.crt", folder / "server.key")
        server = await asyncio.start_server(answer, "127.0.0.1", 0, ssl=context)
        port = server.sockets[0].getsockname()[1]
        try:
            found = await Prometheus(StreamHttp(), f"https://127.0.0.1:{port}", spoken, "prom.test").query("up", 1.0)
            return found[0].value
        finally:
            server.close()

    return asyncio.run(main()), heads[0]


def test_token_and_headers_are_sent_only_to_a_verified_server(tmp_path: Path) -> None:
    authority = pki.Authority.create("prometheus", real_host())
    authority.identity.write(str(tmp_path / "ca"))
    authority.issue("prom", hosts=["prom.test"], server=True).write(str(tmp_path / "server"))
    (tmp_path / "token").write_text("secret\n")

    spoken = access(str(tmp_path / "ca.crt"), "", "", str(tmp_path / "token"), ["X-Scope-OrgID=team=a"])
    value, head = ask(tmp_path, spoken)
    assert value == 7
    assert b"authorization: Bearer secret\r\n" in head and b"x-scope-orgid: team=a\r\n" in head

    pki.Authority.create("stranger", real_host()).identity.write(str(tmp_path / "other"))
    with pytest.raises(PrometheusError, match="certificate verify failed"):
        ask(tmp_path, access(str(tmp_path / "other.crt"), "", "", "", []))


def test_malformed_prometheus_header_flag_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="--prometheus-header x: expected NAME=VALUE"):
        access("", "", "", "", ["x"])
