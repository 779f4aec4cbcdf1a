"""Test that the REST transport survives what servers and networks do: lost responses, throttling, broken watches."""

import asyncio
import contextlib

import pytest
from aiohttp import web

from argosy import ApiError, discover
from argosy._kube.objects import errors
from tests.support.scene import scene
from tests.unit.argosy._sdk.transport.scripted_server import (
    ScriptedServer,
    broken_after,
    disconnect,
    line,
    pod,
    pod_list,
)


@scene("server.run")
async def test_a_lost_response_repeats_a_read_but_never_a_write(server: ScriptedServer) -> None:
    pods = server.connect().pods
    for write in (pods.create(pod("a", 1)), pods.update(pod("a", 1)), pods.patch("a", {}), pods.delete("a")):
        server.queued += [disconnect, broken_after(b"{"), web.json_response({}), disconnect]
        server.seen.clear()
        await pods.get("a")
        with pytest.raises(ApiError) as caught:
            await write
        assert (caught.value.code, len(server.seen)) == (503, 4)


@scene("server.run")
async def test_throttled_writes_and_watches_are_sent_again(server: ScriptedServer) -> None:
    pods = server.connect().pods
    server.queued += [web.Response(status=429, headers={"Retry-After": "1"}) for _ in range(2)]
    server.queued += [web.Response(body=line("ADDED", pod("a", 1))) for _ in range(2)]
    await asyncio.gather(pods.create(pod("a", 1)), anext(pods.watch(resource_version="1")))
    assert sorted(request.method for request in server.seen) == ["GET", "GET", "POST", "POST"]


@scene("server.run")
async def test_follow_resumes_a_dropped_watch_and_lists_after_an_expired_one(server: ScriptedServer) -> None:
    added = line("ADDED", pod("b", 2))
    server.queued += [
        pod_list(1, pod("a", 1)),
        web.Response(body=added + added[:9]),
        broken_after(added[:9]),
        web.Response(status=500),
        web.Response(body=line("ERROR", errors.expired("too old").status)),
        pod_list(9, pod("b", 8)),
    ]
    async with contextlib.aclosing(server.connect().pods.follow()) as events:
        seen = [await anext(events) for _ in range(4)]
    changes = [f"{event.type.name} {event.object['metadata']['name']}" for event in seen]
    assert changes == ["ADDED a", "ADDED b", "DELETED a", "MODIFIED b"]
    assert all("resourceVersion=2" in request.path for request in server.seen[2:5])


@scene("server.run")
async def test_responses_from_something_else_than_an_api_server(server: ScriptedServer) -> None:
    pods = server.connect().pods
    for response, code, message in (
        (web.Response(status=502, text="<h1>Bad Gateway</h1>"), 502, "Bad Gateway"),
        (web.Response(status=302, headers={"Location": "/login"}), 302, "responded with status 302"),
        (web.Response(text="<html>Log in"), 500, "not a JSON object"),
    ):
        server.queued.append(response)
        with pytest.raises(ApiError, match=message) as caught:
            await pods.get("a")
        assert caught.value.code == code


@scene("server.run")
async def test_a_failed_discovery_is_not_mistaken_for_a_missing_object(server: ScriptedServer) -> None:
    planets = server.connect().resource("example.com", "v1", "planets")
    server.queued += [
        web.Response(status=500),
        web.json_response({"resources": [{"name": "planets", "namespaced": False}]}),
    ]
    with pytest.raises(ApiError, match="status 500"):
        await planets.get("a")
    await planets.get("a")
    await planets.get("b", namespace="ignored")
    assert [request.path for request in server.seen[2:]] == [f"/apis/example.com/v1/planets/{name}" for name in "ab"]


@scene("server.run")
async def test_a_server_without_aggregated_discovery(server: ScriptedServer) -> None:
    resources = [{"name": name, "kind": "Pod", "namespaced": True} for name in ("pods", "pods/log")]
    groups = [{"name": "down.example.com", "versions": [{"version": "v1"}]}]
    server.queued += map(web.json_response, ({"versions": ["v1"]}, {"resources": resources}, {"groups": groups}))
    server.queued.append(web.Response(status=503))
    found = await discover(server.connect())
    assert [(each.api_version, each.plural, each.namespaced) for each in found.resources] == [("v1", "pods", True)]
    assert found.stale == ("down.example.com/v1",)
    assert [request.path for request in server.seen] == ["/api", "/api/v1", "/apis", "/apis/down.example.com/v1"]


@scene("server.run")
async def test_closing_the_client_fails_a_read_that_awaits_its_response(server: ScriptedServer) -> None:
    client = server.connect()

    async def close_client(_: web.BaseRequest) -> web.StreamResponse:
        await client.close()
        return web.Response()

    await client.pods.get("a")
    server.queued.append(close_client)
    with pytest.raises(ApiError, match="the client is closed"):
        await client.pods.get("a")


@scene("server.run")
async def test_a_list_is_paged_and_falls_back_to_one_request_if_its_token_expires(server: ScriptedServer) -> None:
    pods = server.connect().pods
    server.queued += [pod_list(5, pod("a", 1), token="x"), pod_list(5, token="y"), pod_list(5, pod("b", 2))]
    listed = await pods.list(resource_version="0")
    assert listed.items == [pod(*each) | {"apiVersion": "v1", "kind": "Pod"} for each in (("a", 1), ("b", 2))]
    assert (listed.resource_version, listed.continue_) == ("5", "")
    server.queued += [pod_list(5, pod("a", 1), token="x"), web.Response(status=410), pod_list(9, pod("c", 8))]
    assert [obj["metadata"]["name"] for obj in (await pods.list()).items] == ["c"]
    await pods.list(resource_version="9")
    await pods.list(limit=7)
    assert server.queries() == [
        *("limit=500&resourceVersion=0", "limit=500&continue=x", "limit=500&continue=y"),
        *("limit=500", "limit=500&continue=x", ""),
        *("resourceVersion=9", "limit=7"),
    ]
    for token, code in (("x", 410), ("", 500)):
        server.queued += [pod_list(5, token="y"), web.Response(status=code)]
        with pytest.raises(ApiError, match=str(code)):
            await pods.list(continue_=token)


@scene("server.run")
async def test_a_server_error_with_retry_after_is_retried(server: ScriptedServer) -> None:
    server.queued.append(web.Response(status=503, headers={"Retry-After": "0"}))
    assert await server.connect(patience_s=60).pods.get("a") == {}
