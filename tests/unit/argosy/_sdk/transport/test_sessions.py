"""Tests gRPC and WebSocket connections, which renew a rejected credential as plain requests do."""

import asyncio
import json
import socket
import warnings
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from aiohttp import web

from argosy import ApiError, Client
from argosy._base import well_known
from argosy._base.pb import api_pb2 as pb
from argosy._sdk.caller import SERVICE
from argosy._sdk.server_warnings import ApiWarning
from argosy._wire.grpc_network import GrpcNetwork
from argosy._wire.rpc import Call, Code, Methods, RpcError, Tls
from argosy._wire.streaming import remotecommand
from tests.support.ports import free_ports
from tests.support.scene import scene
from tests.unit.argosy._sdk.kubeconfigs import encoded, kubeconfig
from tests.unit.argosy._sdk.transport.scripted_server import Script, ScriptedServer


def rotating_user(server: ScriptedServer) -> dict:
    (server.directory / "token").write_text("old")
    return {"tokenFile": "token"}


def rotate_and_reject(directory: Path) -> Script:
    async def respond(_request: web.BaseRequest) -> web.Response:
        (directory / "token").write_text("new")
        return web.Response(status=401)

    return respond


async def echo_one_frame(request: web.BaseRequest) -> web.WebSocketResponse:
    """Send the first frame back on stdout, followed by the exit code 3 in two parts."""
    websocket = web.WebSocketResponse(protocols=[remotecommand.PROTOCOL_V5])
    await websocket.prepare(request)
    status = json.dumps(remotecommand.exit_status(3)).encode()
    async for message in websocket:
        for frame in (b"\1", b"\1" + message.data, b"\3" + status[:9], b"\3" + status[9:]):
            await websocket.send_bytes(frame)
        break
    return websocket


async def serve_grpc(server: ScriptedServer, address: str):
    """Start a server whose objects and logs are the metadata of the call, and which rejects the token `old`."""

    async def get(_request: bytes, call: Call) -> bytes:
        if call.metadata.get("authorization") == "Bearer old":
            (server.directory / "token").write_text("new")
            raise RpcError(Code.UNAUTHENTICATED, "expired")
        return pb.Object(json=json.dumps(dict(call.metadata), default=json.loads).encode()).SerializeToString()

    async def log(_requests: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
        yield pb.Chunk(data=call.metadata["authorization"].encode()).SerializeToString()

    pair = server.ca.issue("api", hosts=["127.0.0.1", "localhost"], server=True)
    return await GrpcNetwork().serve(
        address,
        Methods({SERVICE + "Get": get}, {SERVICE + "Log": log}),
        Tls(server.ca.certificate, pair.certificate, pair.key),
    )


def certified_user(server: ScriptedServer) -> dict:
    pair = server.ca.issue("ann")
    return {"client-certificate-data": encoded(pair.certificate), "client-key-data": encoded(pair.key)}


@scene("server.run")
async def test_grpc_calls_carry_the_current_token_and_the_impersonation(server: ScriptedServer) -> None:
    (port,) = free_ports(1)
    serving = await serve_grpc(server, f"127.0.0.1:{port}")
    client = server.connect(
        {"server": f"https://127.0.0.1:{port}"},
        rotating_user(server) | certified_user(server),
        transport="grpc",
        as_user="bob",
    )
    seen = await client.pods.get("a")
    assert (seen["authorization"], seen["impersonate-bin"]["username"]) == ("Bearer new", "bob")
    assert [line async for line in client.pods.logs("a")] == ["Bearer new"]
    assert b"Bearer new" in await asyncio.to_thread(client.try_blocking_call, "Get", b"")
    await client.close()
    await serving.stop(0)


@scene("server.run")
async def test_a_local_cluster_is_called_on_its_socket(server: ScriptedServer, *, monkeypatch) -> None:
    monkeypatch.chdir(server.directory)  # A socket's path must be short.
    monkeypatch.delenv("ARGOSY_TRANSPORT", raising=False)
    for name in ("RUN_ROOT", "STATE_ROOT"):
        monkeypatch.setattr(well_known, name, ".")
    directory = server.directory / "mine"
    (directory / "pki").mkdir(parents=True)
    (directory / "pki/ca.crt").write_bytes(server.ca.certificate)
    server.ca.issue("admin").write("mine/pki/admin")
    serving = await serve_grpc(server, "unix:mine/api.sock")
    cluster = {"server": f"https://127.0.0.1:{server.port}", "certificate-authority": "mine/pki/ca.crt"}
    source = kubeconfig(cluster, certified_user(server) | {"token": "t"})
    source["clusters"][0]["name"] = source["contexts"][0]["context"]["cluster"] = "argosy-mine"
    async with Client.from_kubeconfig(source) as client:
        assert ((await client.pods.get("a"))["authorization"], client.transport) == ("Bearer t", "grpc")
    async with Client.from_cluster("mine") as client, client.clone() as clone:
        assert "authorization" not in await clone.pods.get("a")
        assert (await clone.default_namespace("", "v1", "pods"), clone.reports_warnings, clone.patience_s) == (
            "default",
            True,
            15,
        )
        # WebSockets use the HTTPS port, whose certificate must be for `localhost`.
        (directory / "cluster.json").write_text(json.dumps({"port": server.port}))
        with pytest.raises(ApiError, match=f"certificate of https://127.0.0.1:{server.port}.*localhost"):
            await clone.websocket("/", ["a"]).__aenter__()
    await serving.stop(0)


@pytest.mark.parametrize(("transport", "tokens"), [("rest", ["old", "new"]), ("auto", ["old", "new", "new"])])
@scene("server.run")
async def test_a_raw_request_and_the_probe_renew_their_token(
    server: ScriptedServer, *, transport: str, tokens: list
) -> None:
    client = server.connect(user=rotating_user(server), transport=transport)
    server.queued.append(rotate_and_reject(server.directory))
    assert (await client.request("GET", "/")).status == 200
    assert server.authorizations() == [f"Bearer {token}" for token in tokens]
    server.queued.append(web.Response(status=401))
    assert (await client.request("GET", "/")).status == 401


@scene("server.run")
async def test_a_websocket_renews_its_token_and_needs_its_protocol(server: ScriptedServer) -> None:
    client = server.connect(user=rotating_user(server))
    server.queued += [
        rotate_and_reject(server.directory),
        echo_one_frame,
        echo_one_frame,
        web.Response(),
        web.Response(status=403),
    ]
    async with client.websocket("/", [remotecommand.PROTOCOL_V5]) as pipe:
        assert (pipe.protocol, server.authorizations()) == (remotecommand.PROTOCOL_V5, ["Bearer old", "Bearer new"])
    for code, message in [(501, "protocol first; upgrade"), (501, "ignored the request"), (403, "403")]:
        with pytest.raises(ApiError, match=message) as caught:
            await client.websocket("/", ["first", "second"]).__aenter__()
        assert caught.value.code == code


@pytest.mark.parametrize(
    ("options", "query", "frame"),
    [
        ({}, "stdout=true&stderr=true", b'\4{"Width":80,"Height":24}'),
        ({"stdin": True, "tty": True, "container": "c"}, "container=c&stdin=true&stdout=true&tty=true", b"\0text"),
    ],
)
@scene("server.run")
async def test_attach_sends_input_only_if_it_has_stdin(
    server: ScriptedServer, *, options: dict, query: str, frame: bytes
) -> None:
    server.queued.append(echo_one_frame)
    async with server.connect(namespace="ns", transport="grpc").pods.attach("a", **options) as process:
        await process.write(b"text")
        await process.close_stdin()
        await process.resize(80, 24)
        assert ([each async for each in process], process.exit_code) == ([(1, frame)], 3)
    assert server.seen[0].path == f"/api/v1/namespaces/ns/pods/a/attach?{query}"


@scene("server.run")
async def test_a_warning_may_be_an_error_and_a_redirect_is_not_followed(server: ScriptedServer) -> None:
    pods = server.connect().pods
    server.queued.append(web.json_response({}, headers={"Warning": '299 - "old"'}))
    with warnings.catch_warnings(action="error", category=ApiWarning), pytest.raises(ApiWarning, match="old"):
        await pods.get("a")
    for code in (300, 302):
        for request in (pods.get("a"), anext(pods.logs("a"))):
            server.queued.append(web.Response(status=code, headers={"Location": "/"}))
            with pytest.raises(ApiError, match=f"status {code}"):
                await request


@pytest.mark.parametrize("transport", ["rest", "auto"])
@scene("server.run")
async def test_a_refused_connection_names_the_server(server: ScriptedServer, *, transport: str) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"https://127.0.0.1:{closed.getsockname()[1]}"
        client = server.connect({"server": url}, transport=transport, patience_s=0)
        for request in (client.pods.get("a"), client.websocket("/", ["a"]).__aenter__()):
            with pytest.raises(ApiError, match=f"cannot connect to {url}: .*refused"):
                await request


@scene("server.run")
async def test_a_probe_that_is_rejected_with_the_only_credential_is_the_last_request(server: ScriptedServer) -> None:
    server.queued += [web.Response(status=401), web.Response(status=403)]
    client = server.connect(transport="auto")
    with pytest.raises(ApiError, match="Unauthorized"):
        await client.pods.get("a")
    assert (await client.pods.get("a"), client.transport, len(server.seen)) == ({}, "rest", 3)


@scene("server.run")
async def test_a_scope_is_kept_after_errors_that_do_not_mean_a_removed_resource(server: ScriptedServer) -> None:
    zones = server.connect().resource("a.io", "v1", "zones")
    server.queued.append(web.json_response({"resources": [{"name": "zones", "namespaced": False}]}))
    for status in ({"code": 403}, {"code": 409}, {"code": 404, "details": {"name": "a"}}, {"code": 404}):
        server.queued.append(web.json_response({"kind": "Status"} | status, status=status["code"]))
        with pytest.raises(ApiError):
            await zones.get("a")
    assert [each.path for each in server.seen] == ["/apis/a.io/v1", *["/apis/a.io/v1/zones/a"] * 4]
