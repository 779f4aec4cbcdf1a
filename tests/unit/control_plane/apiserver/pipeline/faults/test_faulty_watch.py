"""Watches that lag, stall, drop or expire, and reads from a stale view."""

import asyncio
import contextlib
import json

import pytest

from argosy._kube.objects.errors import ApiError
from tests.unit.control_plane.apiserver.fault_cases import (
    OPERATOR,
    config_map,
    faults,
    inject,
    operator_maps,
    status_of,
)

MAPS = "/api/v1/namespaces/default/configmaps"


@pytest.fixture
def run(with_rest):
    """`run(body)` runs `await body(api, watch, http)`, where `await watch(query)` opens the operator's watch."""

    def run_body(body):
        async def whole(api, _admin):
            http = await api.http_of(OPERATOR, ("system:masters",))
            async with contextlib.AsyncExitStack() as stack:

                async def watch(query=""):
                    response = await stack.enter_async_context(http.open("GET", f"{MAPS}?watch=1&{query}"))
                    assert response.status == 200
                    return (json.loads(line) async for line in response.content)

                await body(api, watch, http)

        with_rest(whole, fault_injection=True)

    return run_body


def summary(event):
    return event["type"], event["object"].get("code") or event["object"]["metadata"].get("name")


async def rest_of(events):
    return [summary(event) async for event in events]


def test_an_open_watch_drops_or_expires_at_once(run) -> None:
    async def body(api, watch, _http):
        events = await watch()
        assert (await inject(api, {"watchDrop": {}}, {"count": 1}, name="drop"))["status"]["fired"] == 1
        assert await rest_of(events) == []
        events = await watch()
        await inject(api, {"watchExpire": {}}, {"count": 2})
        assert await rest_of(events) == [("ERROR", 410)]
        with pytest.raises(ApiError, match="too old resource version"):
            await anext(operator_maps(api).watch(namespace="default"))

    run(body)


@pytest.mark.parametrize("effect", [{"watchStall": {}}, {"watchLag": {"duration": "1h"}}], ids=str)
def test_held_events_are_not_skipped_by_a_bookmark_and_arrive_in_order_when_healed(run, effect) -> None:
    async def body(api, watch, _http):
        events, version = await watch(), (await api.configmaps.list()).resource_version
        await inject(api, effect)
        for name in "ab":
            await api.configmaps.create(config_map(name))
        if "watchStall" in effect:
            resumed = await watch(f"resourceVersion={version}&allowWatchBookmarks=true&timeoutSeconds=1")
            assert await rest_of(resumed) == []
        first = asyncio.ensure_future(anext(events))
        await api.configmaps.list()
        assert not first.done()
        await faults(api).delete("f")
        assert [summary(await first), summary(await anext(events))] == [("ADDED", "a"), ("ADDED", "b")]

    run(body)


def test_a_lagging_watch_delivers_its_events_while_the_fault_lasts(run) -> None:
    async def body(api, watch, _http):
        await inject(api, {"watchLag": {"duration": "50ms"}})
        events, before_s = await watch(), api.host.clock.monotonic()
        await api.configmaps.create(config_map("a"))
        assert summary(await anext(events)) == ("ADDED", "a")
        assert api.host.clock.monotonic() - before_s >= 0.05

    run(body)


def test_a_stall_that_begins_at_an_event_and_then_expires_hides_that_event(run) -> None:
    async def body(api, watch, _http):
        events = await watch()
        await inject(api, {"watchStall": {"then": "Expire"}}, {"nth": 2}, names=["a"])
        await api.configmaps.create(config_map("a"))
        await api.configmaps.create(config_map("b"))
        await api.configmaps.delete("a", namespace="default")
        await api.configmaps.create(config_map("c"))
        fired = await faults(api).wait("f", condition="Fired")
        assert fired["status"]["firings"][0]["event"] == "DELETED"
        await faults(api).delete("f")
        assert await rest_of(events) == [("ADDED", "a"), ("ADDED", "b"), ("ERROR", 410)]

    run(body)


def test_an_expired_version_stays_expired_for_that_client_only(run) -> None:
    """The official Python client retries once from the same version before it lists again."""

    async def body(api, watch, _http):
        version = (await api.configmaps.list()).resource_version
        events = await watch(f"resourceVersion={version}")
        await inject(api, {"watchStall": {"then": "Expire"}})
        await api.configmaps.create(config_map("missed"))
        await faults(api).delete("f")
        assert await rest_of(events) == [("ERROR", 410)]
        assert summary(await anext(await watch(f"resourceVersion={version}"))) == ("ERROR", 410)
        assert (await anext(api.configmaps.watch(namespace="default", resource_version=version))).type.name == "ADDED"
        relisted = await watch(f"resourceVersion={(await api.configmaps.list()).resource_version}")
        await api.configmaps.create(config_map("next"))
        assert summary(await anext(relisted)) == ("ADDED", "next")

    run(body)


def test_a_watch_that_drops_at_every_event_misses_none_when_resumed(run) -> None:
    async def body(api, watch, _http):
        version = (await inject(api, {"watchDrop": {}}, events=["ADDED"]))["metadata"]["resourceVersion"]
        for name in "abc":
            await api.configmaps.create(config_map(name))
        for name in "abc":
            (event,) = [event async for event in await watch(f"resourceVersion={version}")]
            assert summary(event) == ("ADDED", name)
            version = event["object"]["metadata"]["resourceVersion"]

    run(body)


def test_a_stale_view_serves_only_cached_reads_and_its_watches_catch_up(run) -> None:
    async def body(api, watch, http):
        async def listed(query):
            _, found = await http.call("GET", f"{MAPS}?{query}")
            return [item["metadata"]["name"] for item in found["items"]]

        past = (await api.configmaps.create(config_map("old")))["metadata"]["resourceVersion"]
        await api.configmaps.delete("old", namespace="default")
        new = (await api.configmaps.create(config_map("new")))["metadata"]["resourceVersion"]
        await inject(api, {"staleRead": {"resourceVersion": past}})
        assert await listed("") == await listed(f"resourceVersion={new}") == ["new"]
        assert (await status_of(api))["fired"] == 0
        assert await listed("resourceVersion=0&limit=500") == ["old"]
        for name, code in (("old", 200), ("new", 404)):
            assert (await http.call("GET", f"{MAPS}/{name}?resourceVersion=0"))[0].status == code
        resumed = await watch(f"resourceVersion={past}")
        streamed = await watch(
            "resourceVersion=0&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
        )
        assert summary(await anext(streamed)) == ("ADDED", "old")
        assert (await anext(streamed))["object"]["metadata"]["resourceVersion"] == past
        firsts = [asyncio.ensure_future(anext(events)) for events in (resumed, streamed)]
        assert await listed("") == ["new"]
        assert not any(first.done() for first in firsts)
        await faults(api).delete("f")
        assert [summary(await first) for first in firsts] == [("DELETED", "old")] * 2
        assert summary(await anext(resumed)) == ("ADDED", "new")

    run(body)
