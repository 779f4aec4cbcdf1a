"""Tests on virtual time how REST watches and logs continue, over an HTTP session whose responses a test queues."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from argosy import ApiError
from argosy._base.pb import api_pb2 as pb
from argosy._kube.objects import errors
from argosy._sdk.config.credentials import Credential
from argosy._sdk.scopes import ResourceScopes
from argosy._sdk.transport import rest_requests, rest_watch
from argosy._sdk.transport.rest import RestTransport
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.transport.scripted_server import line, pod

PODS = pb.Target(version="v1", resource="pods")
ADDED = line("ADDED", pod("a", 2))
EXPIRED = line("ERROR", errors.expired("too old").status)
THROTTLED = errors.too_many_requests("later", 2)


class Session:
    """A response is a list of chunks, errors and seconds to wait. Lists are forbidden, and WebSockets refused."""

    def __init__(self, *responses: list) -> None:
        self.responses = list(responses)
        self.requests: list[SimpleNamespace] = []
        self.fetch = AsyncMock(side_effect=errors.status_error(403, "", "no"))
        self.websocket = Mock(side_effect=errors.status_error(400, "", "no"))
        self.blocking = Mock(get=Mock(return_value=b'{"items": []}'))
        self.transport = RestTransport(self, self.blocking, ResourceScopes(AsyncMock()), AsyncMock())

    @contextlib.asynccontextmanager
    async def stream(self, _credential, _method, path, headers, *_body, **options) -> AsyncIterator[Mock]:
        now_s = asyncio.get_running_loop().time()
        self.requests.append(SimpleNamespace(path=path, headers=dict(headers), at_s=now_s, **options))
        steps = iter(self.responses.pop(0) if self.responses else ())

        async def readany() -> bytes:
            for step in steps:
                if isinstance(step, ApiError):
                    raise step
                if isinstance(step, bytes):
                    return step
                await asyncio.sleep(step)
            return b""

        yield Mock(content=Mock(readany=readany), status=200, raw_headers=[])

    async def call(self, method: str, request: object) -> list:
        return [each async for each in self.transport.stream(Credential(), method, request.SerializeToString())]

    async def watch(self, version: str = "1", **options: bool) -> list[str]:
        await asyncio.sleep(100)
        messages = await self.call("Watch", pb.WatchRequest(target=PODS, resource_version=version, **options))
        return [event.type.name for message in messages for event in message["events"]]


@pytest.mark.parametrize(
    ("version", "steps", "requests"),
    [
        ("1", [26.5], 1),
        ("1", [27], 2),
        ("1", [ADDED, 30], 2),
        ("1", [line("ADDED", {}), 30], 1),
        ("", [ADDED, 30], 1),
        ("0", [ADDED, 30], 1),
    ],
)
@scene(virtual_time)
async def test_a_watch_continues_only_after_its_own_timeout_and_from_a_known_version(
    *, version: str, steps: list, requests: int
) -> None:
    session = Session(steps)
    await session.watch(version)
    assert [request.may_idle for request in session.requests] == [version != "1"] * requests


@scene(virtual_time)
async def test_a_watch_continues_after_the_last_of_the_lines_that_arrived_together() -> None:
    session = Session([b"".join(line("ADDED", pod("a", version)) for version in (2, 3, 4)), 30])
    assert await session.watch() == ["ADDED"] * 3
    assert "resourceVersion=4" in session.requests[1].path


@pytest.mark.parametrize(
    ("steps", "message"),
    [
        ([EXPIRED], ""),
        ([EXPIRED + ADDED], ""),
        ([ADDED + EXPIRED], "too old"),
        ([ADDED, EXPIRED], "too old"),
        ([line("ERROR", errors.status_error(409, "", "odd").status)], "odd"),
        ([line("ERROR", errors.status_error(411, "", "odd").status)], "odd"),
        ([line("A" * 99, {"code": 410})], "type 'A{80}'$"),
        ([line("Z" * 99, {"code": 410})], "type 'Z{80}'$"),
        ([b"x" * 99 + b"\n"], "event: b'x{80}'$"),
        ([b'{"type": "\xff"}\n'], "not a JSON event"),
    ],
)
@scene(virtual_time)
async def test_only_an_expiry_right_after_a_quiet_request_is_no_error(*, steps: list, message: str) -> None:
    with pytest.raises(ApiError, match=message) if message else contextlib.nullcontext():
        assert await Session([30], steps).watch() == []


@scene(virtual_time)
async def test_only_a_watch_that_has_begun_retries_by_itself_and_earns_new_attempts() -> None:
    session = Session([THROTTLED])
    with pytest.raises(ApiError, match="later"):
        await session.watch()
    assert len(session.requests) == 1
    session = Session([30], *[[THROTTLED]] * 9, [errors.timeout("slow", 2)], [30], *[[THROTTLED]] * 12)
    with pytest.raises(ApiError, match="later"):
        await session.watch()
    assert [request.at_s for request in session.requests] == [200, *range(230, 252, 2), *range(280, 302, 2)]
    with pytest.raises(ApiError, match="broken"):
        await Session([30], [errors.internal("broken")]).watch()


@scene(virtual_time)
async def test_an_unfinished_line_is_limited(*, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rest_watch, "MAX_MESSAGE_BYTES", len(ADDED) - 1)
    assert await Session([ADDED[:9], ADDED[9:-1], b"\n \n "]).watch() == ["ADDED"]
    with pytest.raises(ApiError, match="is larger than"):
        await Session([ADDED[:-1], b" ", b"\n"]).watch()


@scene(virtual_time)
async def test_a_watch_starts_without_its_list_only_if_that_is_forbidden() -> None:
    session = Session()
    session.fetch.side_effect = errors.status_error(401, "", "expired")
    with pytest.raises(ApiError, match="expired"):
        await session.watch("")


@scene(virtual_time)
async def test_only_followed_logs_and_raw_requests_may_be_silent() -> None:
    session = Session()
    for options in (b"{}", b'{"follow": true}'):
        await session.call(
            "Log", pb.LogRequest(target=pb.Target(version="v1", resource="pods", name="a"), options_json=options)
        )
    await session.call("Raw", pb.RawRequest(method="GET", path="/"))
    assert [request.may_idle for request in session.requests] == [False, True, True]
    assert (session.websocket.call_count, session.requests[-1].headers) == (1, {"accept-encoding": "identity"})


@scene(virtual_time)
async def test_every_unary_call_except_a_list_has_a_deadline() -> None:
    session = Session()
    session.fetch = AsyncMock(return_value=b"{}")
    target = pb.Target(version="v1", resource="pods", name="a")
    for method in ("Create", "Get", "List", "Update"):
        request = rest_requests.MESSAGES[method](target=target).SerializeToString()
        await session.transport.unary(Credential(), method, request, 7)
    assert [call.args[-1] for call in session.fetch.call_args_list] == [7, 7, None, 7]


@pytest.mark.parametrize(
    ("method", "target", "options", "path"),
    [
        ("Get", {"resource": "pods", "namespace": "n", "name": "a"}, {}, "/api/v1/namespaces/n/pods/a"),
        ("Get", {"resource": "zones", "name": "a"}, {}, "/api/v1/zones/a"),
        ("Get", {"resource": "zones", "namespace": "n", "name": "a"}, {}, None),
        ("List", {"resource": "nodes", "namespace": "n"}, {}, "/api/v1/nodes?limit=500"),
        ("List", {"resource": "pods"}, {"annotated_metadata_only": True}, None),
        ("Delete", {"resource": "pods", "name": "a"}, {}, None),
    ],
)
def test_only_reads_that_need_no_discovery_block(method: str, target: dict, options: dict, path: str | None) -> None:
    session = Session()
    request = rest_requests.MESSAGES[method](target=pb.Target(version="v1", **target), **options)
    response = session.transport.try_blocking_call(Credential(), method, request.SerializeToString(), 1)
    assert (response and session.blocking.get.call_args.args[1]) == path


@pytest.mark.parametrize(
    ("method", "subresource"), [("Get", ""), ("Update", ""), ("Patch", ""), ("Create", "eviction"), ("Log", "")]
)
def test_a_call_for_one_object_never_addresses_the_collection(method: str, subresource: str) -> None:
    request = rest_requests.MESSAGES[method](target=pb.Target(version="v1", resource="pods", subresource=subresource))
    with pytest.raises(ApiError, match="invalid name ''"):
        rest_requests.translate(method, request, is_namespaced=False)


def test_only_the_roots_are_requested_as_aggregated_discovery() -> None:
    accepted = [rest_requests.raw_get(path).accept for path in ("/api", "/apis", "/api/v1")]
    assert ["APIGroupDiscoveryList" in each for each in accepted] == [True, True, False]
    assert rest_requests.resource_path(PODS, is_namespaced=True) == "/api/v1/pods"
