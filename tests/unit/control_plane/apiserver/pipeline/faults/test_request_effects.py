"""Error statuses, delays, lost responses and cut-off clients, over gRPC and REST."""

import asyncio

import aiohttp
import pytest

from tests.unit.control_plane.apiserver.fault_cases import (
    OPERATOR,
    code_of,
    config_map,
    faults,
    inject,
    names_in_default,
    operator_maps,
    second_server,
    status_of,
)

MAPS = "/api/v1/namespaces/default/configmaps"


def test_rest_clients_get_a_retry_after_header_and_a_closed_connection(with_rest) -> None:
    async def body(api, admin):
        http = await api.http_of(OPERATOR, ("system:masters",), {"User-Agent": "Kopf/1.37"})
        await inject(api, {"status": {"code": 429, "retryAfterSeconds": 3}}, {"count": 1}, users=[], userAgent="kopf")
        assert (await admin.call("GET", MAPS))[0].status == 200
        response, status = await http.call("GET", MAPS + "?watch=1")
        assert (response.status, response.headers["Retry-After"], status["reason"]) == (429, "3", "TooManyRequests")
        await inject(api, {"loseResponse": {}}, name="lost")
        assert (await http.call("POST", MAPS + "?dryRun=All", json=config_map("a")))[0].status == 201
        with pytest.raises(aiohttp.ClientConnectionError):
            await http.call("POST", MAPS, json=config_map("a"))
        assert (await http.call("POST", MAPS, json=config_map("a")))[0].status == 409
        assert (await status_of(api, "lost"))["fired"] == 1

    with_rest(body, fault_injection=True)


def test_a_conflict_hits_only_conditional_writes_and_comes_with_a_new_version(with_api) -> None:
    async def body(api):
        maps = operator_maps(api)
        await inject(api, {"status": {"code": 409}}, {"count": 1})
        await maps.create(config_map("a"))
        read = await maps.patch("a", {"data": {"k": "1"}}, namespace="default")
        assert "had no resourceVersion" in (await status_of(api))["message"]
        assert await code_of(maps.update({**read, "data": {"k": "2"}})) == 409
        again = await maps.get("a", namespace="default")
        assert again["data"] == {"k": "1"}
        assert again["metadata"]["resourceVersion"] != read["metadata"]["resourceVersion"]
        assert await code_of(maps.update({**again, "data": {"k": "2"}})) == 200

    with_api(body, fault_injection=True)


def test_a_delayed_write_is_not_applied_until_the_fault_is_healed(with_api) -> None:
    async def body(api):
        await inject(api, {"delay": {"duration": "1h"}})
        creating = asyncio.create_task(operator_maps(api).create(config_map("a")))
        await faults(api).wait("f", condition="Fired")
        assert await names_in_default(api) == []
        await faults(api).delete("f")
        await creating
        assert await names_in_default(api) == ["a"]

    with_api(body, fault_injection=True)


def test_a_client_is_cut_off_on_every_server_after_exactly_its_nth_write(with_api) -> None:
    async def body(api):
        async with second_server(api) as other:
            version = (await api.configmaps.list()).resource_version
            events = operator_maps(other).watch(namespace="default", resource_version=version, initial_events=True)
            await anext(events)
            await inject(api, {"cutOff": {}}, {"nth": 3})
            writes = [operator_maps(server).create(config_map(f"m{n}")) for n, server in enumerate((api, other) * 5)]
            assert sorted(await asyncio.gather(*map(code_of, writes))) == [200] * 3 + [503] * 7
            assert len(await names_in_default(api)) == 3
            assert len([event async for event in events]) < 3
            assert await code_of(operator_maps(other).list()) == 503
            await faults(api).delete("f")
            assert await code_of(operator_maps(other).list()) == 200

    with_api(body, fault_injection=True)
