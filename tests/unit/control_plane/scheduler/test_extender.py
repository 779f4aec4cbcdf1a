"""Tests for calling a scheduler extender over real TLS."""

import asyncio
import json
import ssl
from pathlib import Path
from typing import Any

import pytest

from argosy._base.host import real_host
from argosy._wire import pki
from argosy._wire.http import StreamHttpClient
from argosy.control_plane.scheduler.configuration import file
from argosy.control_plane.scheduler.extender import Extender, ExtenderError
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from tests.support.scene import real_time, scene
from tests.unit.control_plane.scheduler.world import CONFIG_HEADER, pod

CLIENT_TLS_FILES = {"certFile": "client.crt", "keyFile": "client.key"}


async def handle_request(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    await reader.readuntil(b"}")
    writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")
    writer.close()


@pytest.mark.parametrize(
    ("given", "works"),
    [
        ({"tlsConfig": {**CLIENT_TLS_FILES, "caFile": "ca.crt", "serverName": "cards.example"}}, True),
        ({"tlsConfig": {**CLIENT_TLS_FILES, "caFile": "ca.crt"}, "enableHTTPS": True}, False),
        ({"tlsConfig": {"caFile": "ca.crt", "serverName": "cards.example"}}, False),
        ({"tlsConfig": {**CLIENT_TLS_FILES, "serverName": "cards.example"}}, False),
        ({"tlsConfig": {**CLIENT_TLS_FILES, "insecure": True}}, True),
        ({"tlsConfig": CLIENT_TLS_FILES, "enableHTTPS": True}, True),
    ],
)
@scene(real_time)
async def test_extender_tls_verifies_both_server_and_client(
    *, given: dict[str, Any], works: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    authority = pki.CertificateAuthority.create("ca", real_host())
    (tmp_path / "ca.crt").write_bytes(authority.certificate)
    authority.issue("cards", hosts=["cards.example"], server=True).write(str(tmp_path / "server"))
    authority.issue("scheduler").write(str(tmp_path / "client"))
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile="ca.crt")
    tls.verify_mode = ssl.CERT_REQUIRED
    tls.load_cert_chain("server.crt", "server.key")
    async with await asyncio.start_server(handle_request, "127.0.0.1", 0, ssl=tls) as server:
        url = f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        written = json.dumps([{"urlPrefix": url, "bindVerb": "bind", "httpTimeout": "1m", **given}])
        (settings,) = file.parse_settings("s.yaml", f"{CONFIG_HEADER}extenders: {written}").extenders
        binding = Extender(settings, StreamHttpClient(), lambda host, port: (host, port)).bind(
            PodInfo.from_pod(pod("p")), "a"
        )
        if works:
            await binding
        else:
            with pytest.raises(ExtenderError, match="failed bind with extender"):
                await binding
