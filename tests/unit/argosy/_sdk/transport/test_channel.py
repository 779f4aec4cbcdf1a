"""Test what the client presents to a server: credentials that change, TLS settings, proxies and the transport."""

import asyncio
import contextlib
import json
import ssl
import sys
from collections.abc import AsyncIterator

import pytest
from aiohttp import web

from argosy import ApiError, real_host
from argosy._sdk.config import credentials, exec_plugin
from argosy._wire.pki import CertificateAuthority
from argosy._wire.streaming.pipe import StreamPipe, relay
from tests.support.scene import scene
from tests.unit.argosy._sdk.kubeconfigs import encoded
from tests.unit.argosy._sdk.transport.scripted_server import ScriptedServer

VERSION = "client.authentication.k8s.io/v1"
PRINT_NEXT = """
import os, sys
directory = os.environ["DIRECTORY"]
with open(directory + "/runs", "a+") as runs:
    runs.write(os.environ["KUBERNETES_EXEC_INFO"] + "\\n")
    runs.seek(0)
    print(sys.argv[len(runs.readlines())])
"""


def plugin(server: ScriptedServer, *statuses: dict, **settings: object) -> dict:
    """Return a kubeconfig user whose plugin prints one of the statuses each time it runs."""
    outputs = [json.dumps({"apiVersion": VERSION, "kind": "ExecCredential", "status": each}) for each in statuses]
    command = {"command": sys.executable, "args": ["-S", "-c", PRINT_NEXT, *outputs]}
    environment = [{"name": "DIRECTORY", "value": str(server.directory)}]
    return {"exec": {"apiVersion": VERSION, "interactiveMode": "Never", "env": environment, **command, **settings}}


@scene("server.run")
async def test_a_plugin_runs_once_until_its_token_expires_or_is_rejected(server: ScriptedServer) -> None:
    expired = {"token": "a", "expirationTimestamp": "2001-01-01T00:00:00Z"}
    valid = {"token": "b", "expirationTimestamp": "2999-01-01T00:00:00Z"}
    user = plugin(server, expired, valid, {"token": "c"}, {"token": "d"}, provideClusterInfo=True)
    client = server.connect(user=user)
    await client.pods.get("x")
    await asyncio.gather(*(client.pods.get("x") for _ in range(3)))
    server.queued.append(web.Response(status=401))
    await client.pods.delete("x")
    server.queued += [web.Response(status=401), web.Response()]
    assert [event async for event in client.pods.watch(resource_version="1")] == []
    assert server.authorizations() == [f"Bearer {token}" for token in "abbbbccd"]
    runs = [json.loads(line)["spec"] for line in (server.directory / "runs").read_text().splitlines()]
    assert [(run["interactive"], run["cluster"]["server"][:8]) for run in runs] == [(False, "https://")] * 4


@scene("server.run")
async def test_a_new_certificate_from_a_plugin_gets_a_new_connection(server: ScriptedServer) -> None:
    pairs = [server.ca.issue(name) for name in ("first", "second")]
    statuses = [
        {"clientCertificateData": pair.certificate.decode(), "clientKeyData": pair.key.decode()} for pair in pairs
    ]
    server.queued.append(web.Response(status=401))
    await server.connect(user=plugin(server, *statuses)).pods.get("x")
    assert [request.common_name for request in server.seen] == ["first", "second"]


@pytest.mark.parametrize(
    ("status", "settings", "message"),
    [
        ({}, {}, "neither a token nor a certificate"),
        ({"token": "secret\nline"}, {}, "contains a line break"),
        ({"token": "secret", "expirationTimestamp": "soon"}, {}, "not an RFC 3339 time"),
        ({"token": "secret"}, {"apiVersion": VERSION + "beta1"}, "printed apiVersion"),
        ({}, {"args": ["-S", "-c", "print('secret')"]}, "did not print an ExecCredential"),
        ({}, {"args": ["-S", "-c", "raise SystemExit(3)"]}, "exit code 3"),
        ({}, {"command": "./absent", "installHint": "see the wiki"}, "was not found; see the wiki"),
    ],
)
@scene("server.run")
async def test_a_failed_plugin_is_explained(
    server: ScriptedServer, *, status: dict, settings: dict, message: str
) -> None:
    with pytest.raises(ApiError, match=message) as caught:
        await server.connect(user=plugin(server, status, **settings)).pods.get("x")
    assert (caught.value.code, "secret" in caught.value.message, server.seen) == (401, False, [])


@scene("server.run")
async def test_a_token_file_is_read_again(server: ScriptedServer, *, monkeypatch: pytest.MonkeyPatch) -> None:
    token = server.directory / "token"
    token.write_text("a\r\n")
    client = server.connect(user={"tokenFile": "token"})
    await client.pods.get("x")
    token.write_text("b")
    monkeypatch.setattr(credentials, "REREAD_S", 0)
    server.queued.append(web.Response(status=401))
    await client.pods.get("x")
    token.write_text("c")
    await client.pods.get("x")
    token.unlink()
    server.queued.append(web.Response(status=401))
    with pytest.raises(ApiError) as caught:
        await client.pods.get("x")
    assert caught.value.reason == "Unauthorized"
    assert server.authorizations()[-4:] == ["Bearer a", "Bearer b", "Bearer c", "Bearer c"]


@pytest.mark.parametrize("transport", ["auto", "rest"])
@scene("server.run")
async def test_the_servers_certificate_is_verified(server: ScriptedServer, *, transport: str) -> None:
    for cluster in ({"tls-server-name": "other.test"}, {"certificate-authority-data": ""}):
        with pytest.raises(ApiError, match="cannot verify the certificate"):
            await server.connect(cluster, transport=transport, patience_s=1000).pods.get("x")
    assert server.seen == []
    commented = encoded("# Zürich\r\n".encode() + server.ca.certificate.replace(b"\n", b"\r\n"))
    for cluster in (
        {"tls-server-name": "api.test", "certificate-authority-data": commented},
        {"certificate-authority-data": "", "insecure-skip-tls-verify": True},
    ):
        client = server.connect(cluster, transport=transport)
        assert (await client.pods.get("x"), client.transport) == ({}, "rest")


@scene("server.run")
async def test_rest_is_used_if_grpc_is_announced_but_does_not_get_through(server: ScriptedServer) -> None:
    server.queued.append(web.Response(headers={"Argosy-Grpc": "argosy.v1"}))
    client = server.connect(transport="auto")
    assert (await client.pods.get("x"), client.transport) == ({}, "rest")


def test_an_impossible_transport_is_rejected(server: ScriptedServer, monkeypatch: pytest.MonkeyPatch) -> None:
    server.port = 1
    with pytest.raises(ValueError, match="does not work with a proxy"):
        server.connect({"proxy-url": "http://127.0.0.1:1"}, transport="grpc")
    monkeypatch.setenv("ARGOSY_TRANSPORT", "pigeon")
    with pytest.raises(ValueError, match="unknown transport 'pigeon'"):
        server.connect(transport="")


@scene("server.run", is_tls=False)
async def test_plain_http_has_a_path_prefix_and_impersonation_but_no_credentials(server: ScriptedServer) -> None:
    user = {"token": "t", "as": "jane", "as-uid": "7", "as-user-extra": {"a/b": ["c", "d"]}}
    await server.connect({"server": f"http://127.0.0.1:{server.port}/prefix/"}, user, transport="auto").nodes.get("x")
    (request,) = server.seen
    assert (request.path, server.authorizations()) == ("/prefix/api/v1/nodes/x", [""])
    assert (request.headers["Impersonate-User"], request.headers["Impersonate-Uid"]) == ("jane", "7")
    assert request.headers.getall("Impersonate-Extra-a%2Fb") == ["c", "d"]


PROXY_SCHEMES = ["http", "HTTP", "https", "socks5", "SOCKS5h"]


@contextlib.asynccontextmanager
async def proxy_to(server: ScriptedServer, scheme: str, asked: list[bytes]) -> AsyncIterator[str]:
    """Run a proxy that leads every connection to the server, and provide its URL."""
    is_socks = scheme.lower().startswith("socks")

    async def tunnel(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if is_socks:
            await reader.readexactly(3)
            writer.write(b"\5\0")
        asked.append(await reader.read(4096))
        writer.write(b"\5\0\0\1" + bytes(6) if is_socks else b"HTTP/1.1 200 OK\r\n\r\n")
        await relay(StreamPipe(reader, writer), StreamPipe(*await asyncio.open_connection("127.0.0.1", server.port)))

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(server.directory / "server.crt", server.directory / "server.key")
    async with await asyncio.start_server(tunnel, "127.0.0.1", 0, ssl=tls if scheme == "https" else None) as proxy:
        yield f"{scheme}://127.0.0.1:{proxy.sockets[0].getsockname()[1]}"


@pytest.mark.parametrize("scheme", PROXY_SCHEMES)
@scene("server.run")
async def test_requests_go_through_the_proxy(server: ScriptedServer, *, scheme: str) -> None:
    asked: list[bytes] = []
    async with (
        proxy_to(server, scheme, asked) as url,
        server.connect({"server": "https://api.test", "proxy-url": url}, {"token": "secret"}) as client,
    ):
        await client.pods.get("x")
    assert (b"api.test" in asked[0], b"secret" in asked[0]) == (True, False)
    assert server.authorizations() == ["Bearer secret"]


@pytest.mark.parametrize("scheme", ["http", "https", "socks5"])
@scene("server.run")
async def test_tls_settings_apply_through_a_proxy(server: ScriptedServer, *, scheme: str) -> None:
    pair = server.ca.issue("jane")
    user = {"client-certificate-data": encoded(pair.certificate), "client-key-data": encoded(pair.key)}
    other_ca = encoded(CertificateAuthority.create("other", real_host()).certificate)
    async with proxy_to(server, scheme, []) as url:
        for accepted in (
            {"tls-server-name": "api.test"},
            {"insecure-skip-tls-verify": True, "certificate-authority-data": ""},
        ):
            async with server.connect({"server": "https://other.test", "proxy-url": url, **accepted}, user) as client:
                await client.pods.get("x")
        for rejected in ({"tls-server-name": "other.test"}, {"certificate-authority-data": other_ca}):
            async with server.connect({"proxy-url": url, **rejected}, user) as client:
                for call in (client.pods.get("x"), client.pods.delete("x"), client.pods.exec("x", ["true"])):
                    with pytest.raises(ApiError, match="cannot verify the certificate"):
                        await call
    assert [request.common_name for request in server.seen] == ["jane", "jane"]


@scene("server.run")
async def test_a_clone_has_the_same_settings_and_outlives_its_original(server: ScriptedServer) -> None:
    client = server.connect(user={"token": "t"}, transport="auto", namespace="n", field_manager="m", patience_s=7)
    async with client.clone(transport="rest") as clone:
        await client.close()
        await clone.pods.create({})
    assert [request.path for request in server.seen] == [
        "/api/v1/namespaces/n/pods?fieldManager=m&fieldValidation=Warn"
    ]
    assert (server.authorizations(), clone.patience_s) == (["Bearer t"], 7)


@pytest.mark.parametrize("reply", [None, b"", b"\5\xff", b"\5\0\5\5\0\1" + bytes(6)])
@scene("server.run")
async def test_a_failed_socks_proxy_is_an_unreachable_server(server: ScriptedServer, *, reply: bytes | None) -> None:
    async def refuse(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read(3)
        writer.write(reply)
        writer.close()

    async with await asyncio.start_server(refuse, "127.0.0.1", 0) as proxy:
        pods = server.connect(
            {"proxy-url": f"socks5://127.0.0.1:{proxy.sockets[0].getsockname()[1]}"}, patience_s=0
        ).pods
        if reply is None:
            proxy.close()
        for call in (pods.get("a"), pods.delete("a"), anext(pods.logs("a")), pods.exec("a", ["true"])):
            with pytest.raises(ApiError, match="through its proxy") as caught:
                await call
            assert caught.value.code == 503


@scene("server.run")
async def test_a_changed_ca_file_is_used_unless_it_is_broken(server: ScriptedServer) -> None:
    file = server.directory / "ca"
    other = CertificateAuthority.create("other", real_host()).certificate
    file.write_bytes(other)
    pods = server.connect({"certificate-authority-data": "", "certificate-authority": "ca"}).pods
    for _ in range(2):
        with pytest.raises(ApiError, match="cannot verify"):
            await pods.get("a")
        for content in (other + server.ca.certificate, b"", b"half written"):
            file.write_bytes(content)
            assert await pods.get("a") == {}
        file.unlink()
        assert await pods.get("a") == {}
        file.write_bytes(other)


@scene("server.run")
async def test_a_slow_plugin_outlives_a_cancelled_request_but_not_its_client(
    server: ScriptedServer, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    runs: asyncio.Queue[asyncio.Future] = asyncio.Queue()

    async def run(_: object) -> exec_plugin.PluginResult:
        runs.put_nowait(result := asyncio.Future())
        return await result

    monkeypatch.setattr(exec_plugin, "run", run)
    client = server.connect(user=plugin(server))
    hasty = asyncio.create_task(client.pods.get("a"))
    first = await runs.get()
    hasty.cancel()
    first.set_result(exec_plugin.PluginResult("t", b"", b"", float("inf")))
    server.queued.append(web.Response(status=401))
    rejected = asyncio.create_task(client.pods.get("a"))
    second = await runs.get()
    await client.close()
    with pytest.raises(ApiError, match="closed"):
        await rejected
    assert (server.authorizations(), second.cancelled()) == (["Bearer t"], True)
