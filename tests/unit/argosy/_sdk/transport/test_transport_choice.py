"""Tests on virtual time how a channel chooses between gRPC and REST. Both transports are simulated."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from argosy import ApiError, Client
from argosy._base.pb import api_pb2 as pb
from argosy._kube.objects import errors
from argosy._sdk.caller import SERVICE
from argosy._sdk.config import credentials
from argosy._sdk.config.server import ServerConfig, UserConfig
from argosy._sdk.transport import channel
from argosy._wire import http
from argosy._wire.rpc import Code, RpcError
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.kubeconfigs import kubeconfig

CONFIG = ServerConfig("https://api.test", ca=b"ca")
LOCAL = kubeconfig({"server": "https://127.0.0.1:1"})
"""A proxy in the environment, which would rule out gRPC, does not apply to loopback."""


class Transports:
    """Stands in for the request for `/version` and for every gRPC connection."""

    def __init__(self) -> None:
        self.probe = AsyncMock(return_value=http.Response(200, {"argosy-grpc": "argosy.v1"}, b""))
        self.unary = AsyncMock(return_value=b"response")
        self.stream = Mock()
        self.dialed: list[Mock] = []

    def dial(self, address: str, tls: object, **options: object) -> Mock:
        methods = {"unary": self.unary, "stream": self.stream, "close": AsyncMock()}
        self.dialed.append(Mock(address=address, tls=tls, **methods, **options))
        return self.dialed[-1]

    def open(self, transport: str = "auto", **settings: object) -> channel.ClusterChannel:
        return channel.ClusterChannel(replace(CONFIG, **settings), transport, "me", Mock())


@pytest.fixture
def transports(monkeypatch: pytest.MonkeyPatch) -> Transports:
    fake = Transports()
    monkeypatch.setattr(http.StreamHttpClient, "send", fake.probe)
    monkeypatch.setattr("argosy._wire.grpc_client.dial", fake.dial)
    monkeypatch.setattr(
        channel, "build_context", lambda *_: Mock(get_ca_certs=lambda binary_form: [b"a"] * binary_form)
    )
    monkeypatch.setattr(credentials, "REREAD_S", 1e9)
    monkeypatch.delenv("ARGOSY_TRANSPORT", raising=False)
    return fake


@pytest.mark.parametrize(
    ("settings", "obstacle"),
    [
        ({"url": "http://api.test"}, "a server without TLS"),
        ({"url": "https://api.test/a"}, "a server URL with a path"),
        ({"skips_verification": True}, "insecure-skip-tls-verify"),
    ],
)
def test_a_setting_that_grpc_lacks_selects_rest(transports: Transports, settings: dict, obstacle: str) -> None:
    assert {transports.open(name, **settings).transport for name in ("auto", "rest")} == {"rest"}
    with pytest.raises(ValueError, match=f"does not work with {obstacle};"):
        transports.open("grpc", **settings)


@scene(virtual_time)
async def test_concurrent_first_calls_share_one_probe_and_one_direct_connection(*, transports: Transports) -> None:
    async def respond(*_: object, **_options: object) -> http.Response:
        return await asyncio.sleep(1, transports.probe.return_value)

    transports.probe.side_effect = respond
    opened = transports.open()
    assert opened.try_blocking_call("Get", b"", 1) is None
    assert await asyncio.gather(opened.unary("Get", b""), opened.unary("Get", b"")) == [b"response"] * 2
    (dialed,) = transports.dialed
    assert (opened.transport, dialed.address, dialed.is_direct, dialed.tls.ca) == (
        "grpc",
        "api.test:443",
        True,
        b"ca",
    )
    assert [call.kwargs["timeout_s"] for call in transports.probe.call_args_list] == [10]
    assert opened.try_blocking_call("Get", b"", 1) is dialed.blocking_unary.return_value
    await opened.close()
    dialed.close.assert_awaited_once()
    with pytest.raises(RpcError, match="the client is closed"):
        await opened.unary("Get", b"")


@scene(virtual_time)
async def test_a_probe_that_hangs_fails_every_waiting_call_after_thirty_seconds(*, transports: Transports) -> None:
    async def hang(*_: object, **_options: object) -> None:
        await asyncio.sleep(999)

    transports.probe.side_effect = hang
    opened = transports.open()
    failures = await asyncio.gather(opened.unary("Get", b""), opened.unary("Get", b""), return_exceptions=True)
    assert [str(each) for each in failures] == ["UNAVAILABLE: cannot connect to https://api.test: timed out"] * 2
    assert (asyncio.get_running_loop().time(), opened.transport) == (30, "auto")


@scene(virtual_time)
async def test_each_certificate_gets_a_connection_and_the_oldest_are_closed(
    *, transports: Transports, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(credentials, "REREAD_S", -1e9)
    opened = transports.open("grpc", ca=b"", user=UserConfig(certificate_file=str(tmp_path / "certificate")))
    for number in "00123456789":
        (tmp_path / "certificate").write_text(number)
        await opened.unary("Get", b"")
    assert [each.close.called for each in transports.dialed] == [True] * 2 + [False] * 8
    assert transports.dialed[0].tls.ca.startswith(b"-----BEGIN CERTIFICATE-----\nYQ==\n")


REJECTED = RpcError(Code.UNAUTHENTICATED, "expired")
RAW_401 = pb.RawResponse(code=401).SerializeToString()


@pytest.mark.parametrize(
    ("method", "is_single", "steps", "attempts", "received"),
    [
        ("Watch", True, [REJECTED], 2, [REJECTED]),
        ("Watch", True, [b"", REJECTED], 1, [b"", REJECTED]),
        ("Exec", False, [REJECTED], 1, [REJECTED]),
        ("Raw", True, [RAW_401], 2, [RAW_401]),
        ("Raw", True, [b"", RAW_401], 1, [b"", RAW_401]),
        ("Log", True, [RAW_401], 1, [RAW_401]),
        ("Watch", True, [RAW_401], 1, [RAW_401]),
        ("Raw", True, [pb.RawResponse(code=403).SerializeToString()], 1, None),
    ],
)
@scene(virtual_time)
async def test_a_stream_is_repeated_once_with_a_new_token_unless_it_has_begun(
    *,
    method: str,
    is_single: bool,
    steps: list,
    attempts: int,
    received: list,
    transports: Transports,
    tmp_path: Path,
) -> None:
    async def respond(*_: object, **_options: object) -> AsyncIterator[bytes]:
        (tmp_path / "token").write_text(str(transports.stream.call_count))
        for step in steps:
            if isinstance(step, RpcError):
                raise step
            yield step

    transports.stream.side_effect = respond
    opened = transports.open("grpc", user=UserConfig(token_file=str(tmp_path / "token")))
    seen = []
    try:
        async for message in opened.stream(SERVICE + method, b"" if is_single else Mock()):
            seen.append(message)
    except RpcError as error:
        seen.append(error)
    assert (transports.stream.call_count, seen) == (attempts, received or steps)


@pytest.mark.parametrize("code", [400, 403])
@scene(virtual_time)
async def test_only_a_rejected_credential_is_worth_replacing(
    *, code: int, transports: Transports, tmp_path: Path
) -> None:
    async def reject(*_: object, **_options: object) -> None:
        (tmp_path / "token").write_text("new")
        raise errors.status_error(code, "", "no")

    transports.unary.side_effect = reject
    with pytest.raises(RpcError, match="no"):
        await transports.open("grpc", user=UserConfig(token_file=str(tmp_path / "token"))).unary("Get", b"")
    assert transports.unary.call_count == 1


@pytest.mark.parametrize(
    ("given", "preferred", "cloned"),
    [("grpc", "", "grpc"), ("grpc", "rest", "rest"), ("rest", "", "rest"), ("", "", "auto")],
)
def test_a_clone_keeps_the_transport_unless_rest_is_preferred(
    transports: Transports, given: str, preferred: str, cloned: str
) -> None:
    assert Client.connect(LOCAL, transport=given).clone(transport=preferred).transport == cloned


@pytest.mark.parametrize(("transport", "paused_s"), [("grpc", 0.25), ("rest", 1)])
@scene(virtual_time)
async def test_over_rest_another_response_does_not_end_a_pause_at_once(
    *, transport: str, paused_s: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(channel.ClusterChannel, "unary", AsyncMock(side_effect=[RpcError(Code.UNAVAILABLE, ""), {}]))
    client = Client.connect(LOCAL, transport=transport, patience_s=0)
    with pytest.raises(ApiError):
        await client.pods.get("a")
    pausing = asyncio.create_task(client.pause(9))
    await asyncio.sleep(0.25)
    await client.pods.get("a")
    await pausing
    assert asyncio.get_running_loop().time() == paused_s
