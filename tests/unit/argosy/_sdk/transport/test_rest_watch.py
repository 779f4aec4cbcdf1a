"""Test that a REST watch reassembles its lines, continues across its requests and notices silence."""

import asyncio

import pytest
from aiohttp import web

from argosy import ApiError, meta
from argosy._kube.objects import errors
from argosy._sdk.transport import http_rules, rest_watch
from tests.support.scene import scene
from tests.unit.argosy._sdk.transport.scripted_server import ScriptedServer, line, pod, pod_list

EXPIRED = line("ERROR", errors.expired("too old").status)


def query(version: int, timeout_s: int) -> str:
    return f"watch=true&resourceVersion={version}&allowWatchBookmarks=true&timeoutSeconds={timeout_s}"


async def watched(server: ScriptedServer, **options: object) -> list[str]:
    events = server.connect().pods.watch(**options)
    return [f"{event.type.name} {meta.resource_version(event.object)}" async for event in events]


@scene("server.run")
async def test_a_line_may_be_split_across_chunks_at_any_byte(server: ScriptedServer) -> None:
    whole = '{"type":"ADDED","object":{"name":"é"}}\n'.encode()
    taken = asyncio.Semaphore(0)

    async def respond(request: web.BaseRequest) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        for at in range(len(whole)):
            # Each chunk ends one line and begins the next, and is sent only when the previous one has been read.
            await response.write(whole[at:] + b"\r\n" + whole[: (at + 1) % len(whole)])
            await taken.acquire()
        return response

    server.queued.append(respond)
    seen = []
    async for event in server.connect().pods.watch(resource_version="1"):
        seen.append(event.object)
        taken.release()
    assert seen == [{"name": "é"}] * len(whole)


@pytest.mark.parametrize("bookmarks", [False, True])
@scene("server.run")
async def test_each_request_continues_where_the_last_timed_out(
    server: ScriptedServer, *, monkeypatch: pytest.MonkeyPatch, bookmarks: bool
) -> None:
    monkeypatch.setattr(rest_watch, "REQUEST_S", 0)
    monkeypatch.setattr(rest_watch, "requested_delay_s", lambda error, read: errors.retry_after_s(error) / 1000)
    first = line("ADDED", pod("a", 2)) + line("BOOKMARK", pod("", 3))
    server.queued += [web.Response(body=body) for body in (first, b"", line("DELETED", pod("a", 4)), b"", EXPIRED)]
    server.queued.insert(1, web.Response(status=429, headers={"Retry-After": "1"}))
    seen = await watched(server, resource_version="1", bookmarks=bookmarks)
    assert seen == ["ADDED 2", *["BOOKMARK 3"] * bookmarks, "DELETED 4"]
    assert server.queries() == [query(version, 0) for version in (1, 3, 3, 3, 4, 4)]
    server.queued += [web.Response(body=first), web.Response(body=EXPIRED)]
    with pytest.raises(ApiError, match="too old"):
        await watched(server, resource_version="1")
    server.queued += [pod_list(1), *(web.Response(status=429, headers={"Retry-After": "1"}) for _ in range(12))]
    with pytest.raises(ApiError, match="429"):
        await watched(server)
    assert len(server.queued) == 1


@scene("server.run")
async def test_a_watch_without_a_version_gets_one_from_a_list_if_it_may(server: ScriptedServer) -> None:
    for initial_events in (False, True):
        server.queued += [pod_list(7, pod("a", 5), token="x"), pod_list(7, pod("b", 2)), web.Response()]
        seen = await watched(server, initial_events=initial_events)
        assert seen == ["ADDED 5", "ADDED 2", *["BOOKMARK 7"] * initial_events]
        assert server.queries()[-1] == query(7, 30)
    server.queued += [web.Response(status=403), web.Response(body=line("ADDED", pod("a", 5)))]
    assert await watched(server) == ["ADDED 5"]
    assert server.queries()[-1] == "watch=true&allowWatchBookmarks=true"
    for code, initial_events in ((403, True), (500, False)):
        server.queued.append(web.Response(status=code))
        with pytest.raises(ApiError, match=str(code)):
            await watched(server, initial_events=initial_events)


@pytest.mark.parametrize(
    ("body", "message"),
    [(b"{", "middle of an event"), (b"<p>\n", "not a JSON event"), (line("ODD", {}), "'ODD'"), (EXPIRED, "too old")],
)
@scene("server.run")
async def test_a_bad_line_is_an_error(server: ScriptedServer, *, body: bytes, message: str) -> None:
    server.queued.append(web.Response(body=body))
    with pytest.raises(ApiError, match=message):
        await watched(server, resource_version="1")


@pytest.mark.parametrize("sends_headers", [False, True])
@scene("server.run")
async def test_silence_fails_watches_lists_and_logs(
    server: ScriptedServer, *, monkeypatch: pytest.MonkeyPatch, sends_headers: bool
) -> None:
    async def stall(request: web.BaseRequest) -> web.StreamResponse:
        if sends_headers:
            await web.StreamResponse().prepare(request)
        return await asyncio.Future()

    assert rest_watch.REQUEST_S < http_rules.SILENCE_S <= 45
    monkeypatch.setattr(http_rules, "SILENCE_S", 0.02)
    pods = server.connect(patience_s=0).pods
    for call in (anext(pods.watch(resource_version="1")), pods.list(), anext(pods.logs("a"))):
        server.queued.append(stall)
        with pytest.raises(ApiError, match="was silent") as caught:
            await call
        assert caught.value.code == 503


@scene("server.run")
async def test_the_initial_events_come_from_one_complete_list(server: ScriptedServer) -> None:
    pods = server.connect().pods.lean()
    managed = {"metadata": {**pod("b", 8)["metadata"], "managedFields": [{}]}}
    server.queued += [
        pod_list(7, pod("a", 5), token="x"),
        web.Response(status=410),
        pod_list(9, managed),
        web.Response(),
    ]
    assert [event.object async for event in pods.watch()] == [pod("b", 8) | {"apiVersion": "v1", "kind": "Pod"}]
    assert server.queries()[-1] == query(9, 30)
    for body in (b"<p>", b'{"items": [1]}'):
        server.queued.append(web.Response(body=body))
        with pytest.raises(ApiError, match="not a JSON object"):
            await anext(pods.watch())
