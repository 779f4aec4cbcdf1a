"""Test that client errors carry the server's Status, that reads fail over, and that writes are never sent twice."""

import asyncio
import copy
import itertools
from collections.abc import Awaitable, Callable

import orjson
import pytest

from argosy._base.host import SeededRng
from argosy._base.pb import api_pb2 as pb
from argosy._faults.simulation.core import virtual
from argosy._kube.kinds import BUILTIN_KINDS
from argosy._kube.objects import errors
from argosy._kube.objects.types import JsonObject
from argosy._sdk.builtin_resources import BuiltinResourceAttribute, BuiltinResources
from argosy._sdk.caller import SERVICE
from argosy._sdk.client import Client
from argosy._sdk.conflicts import retry_conflicts
from argosy._sdk.pods import Pods
from argosy._wire.memory import MemoryNetwork
from argosy._wire.rpc import Call, Methods
from tests.support.memory_api import MemoryApi
from tests.support.scene import scene


def config_map(name: str, **data: str) -> JsonObject:
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def run(body: Callable[[MemoryApi, MemoryNetwork, Client], Awaitable[None]]) -> None:
    """Run `body` with a client of two API servers, `a` and `b`, that share their state."""

    async def main() -> None:
        api = MemoryApi(virtual.virtual_host(asyncio.get_running_loop(), 1))
        network = MemoryNetwork(SeededRng(1))
        for name in ("a", "b"):
            await network.host(name).serve(f"{name}:6444", api.methods())
        await body(api, network, Client(network.host("one"), ["a:6444", "b:6444"]))

    virtual.run(main())


@scene(run)
async def test_errors_carry_the_servers_status(_api: MemoryApi, _network: MemoryNetwork, client: Client) -> None:
    maps = client.resource("", "v1", "configmaps")
    with pytest.raises(errors.ApiError) as missing:
        await maps.get("x", namespace="default")
    assert (missing.value.code, missing.value.message) == (404, 'configmaps "x" not found')
    first = await maps.create(config_map("x"))
    await maps.update({**first, "data": {"a": "1"}})
    with pytest.raises(errors.ApiError) as stale:
        await maps.update({**first, "data": {"a": "2"}})
    assert stale.value.reason == "Conflict"


@scene(run)
async def test_reads_fail_over_at_once_and_writes_on_the_next_call(
    api: MemoryApi, network: MemoryNetwork, client: Client
) -> None:
    maps = client.resource("", "v1", "configmaps")
    api.put("configmaps", config_map("x"))
    network.crash("a")
    assert (await maps.get("x", namespace="default"))["metadata"]["name"] == "x"
    await maps.create(config_map("y"))
    network.crash("b")
    with pytest.raises(errors.ApiError) as away:
        await maps.get("x", namespace="default")
    assert away.value.code == 503
    with pytest.raises(errors.ApiError) as unwritten:
        await maps.create(config_map("z"))
    assert unwritten.value.code == 503
    assert [call[2] for call in api.calls] == ["default/y"]


@scene(run)
async def test_client_fails_over_from_a_hung_server(api: MemoryApi, network: MemoryNetwork, client: Client) -> None:
    maps = client.resource("", "v1", "configmaps")

    async def hang(_body: bytes, _call: Call) -> bytes:
        await asyncio.sleep(3600)
        return b""

    network.crash("a")
    await network.host("a").serve("a:6444", Methods(dict.fromkeys(api.methods().unary, hang), {}))
    with pytest.raises(errors.ApiError) as late:
        await maps.create(config_map("x"))
    assert late.value.code == 504
    await maps.create(config_map("x"))
    assert [call[2] for call in api.calls] == ["default/x"]


@scene(run)
async def test_a_collection_is_deleted_in_one_call(api: MemoryApi, _network: MemoryNetwork, client: Client) -> None:
    for name in ("x", "y"):
        api.put("configmaps", config_map(name))
    gone = await client.resource("", "v1", "configmaps").delete_collection(namespace="default")
    assert len(gone["items"]) == 2
    assert api.all("configmaps") == []


@scene(run)
async def test_conflicts_are_retried_and_then_raised(api: MemoryApi, _network: MemoryNetwork, client: Client) -> None:
    maps = client.resource("", "v1", "configmaps")
    api.put("configmaps", config_map("x"))
    attempts = 0

    async def attempt() -> JsonObject:
        nonlocal attempts
        attempts += 1
        found = await maps.get("x", namespace="default")
        if attempts < 3:
            api.change("configmaps", "default/x", {"data": {"other": str(attempts)}})
        return await maps.update({**found, "data": {**found["data"], "mine": "1"}})

    written = await retry_conflicts(attempt)
    assert written["data"] == {"other": "2", "mine": "1"}
    attempts = -100
    with pytest.raises(errors.ApiError, match="has been modified"):
        await retry_conflicts(attempt, times=3)


@scene(run)
async def test_reads_are_retried_until_the_timeout_but_writes_are_not(
    api: MemoryApi, network: MemoryNetwork, _client: Client
) -> None:
    client = Client(network.host("one"), ["a:6444", "b:6444"], patience_s=5.0)
    loop = asyncio.get_running_loop()
    api.put("configmaps", config_map("x"))
    for name in ("a", "b"):
        network.crash(name)

    async def back() -> None:
        await asyncio.sleep(3)
        await network.host("b").serve("b:6444", api.methods())

    coming = asyncio.create_task(back())
    assert await client.configmaps.get("x", namespace="default")
    await coming
    network.crash("b")
    began_s = loop.time()
    with pytest.raises(errors.ApiError) as away:
        await client.configmaps.get("x", namespace="default")
    assert away.value.code == 503
    assert 3 < loop.time() - began_s <= 5
    began_s = loop.time()
    with pytest.raises(errors.ApiError):
        await client.configmaps.create(config_map("y"))
    assert loop.time() - began_s < 1, "a write is sent once"


@scene(run)
async def test_throttled_request_is_retried_after_the_servers_delay(
    api: MemoryApi, network: MemoryNetwork, hasty: Client
) -> None:
    loop = asyncio.get_running_loop()
    patient = Client(network.host("one"), ["a:6444"], patience_s=5.0)
    asked: list[float] = []
    times = 2

    def busy(_verb: str, _resource: str, _obj: JsonObject) -> errors.ApiError | None:
        asked.append(loop.time())
        return errors.too_many_requests("please try again later", 2) if len(asked) <= times else None

    api.fail = busy
    assert await patient.configmaps.create(config_map("x"))
    assert [round(later - asked[0]) for later in asked] == [0, 2, 4]
    for client, tries in ((hasty, 1), (patient, 3)):
        asked, times = [], 100
        with pytest.raises(errors.ApiError, match="try again later"):
            await client.configmaps.create(config_map("y"))
        assert len(asked) == tries


@scene(run)
async def test_every_built_in_resource_has_its_accessor(
    _api: MemoryApi, _network: MemoryNetwork, client: Client
) -> None:
    names = [name for name, value in vars(BuiltinResources).items() if isinstance(value, BuiltinResourceAttribute)]
    handles = [getattr(client, name) for name in (*names, "pods")]
    assert sorted((handle.group, handle.version, handle.plural) for handle in handles) == sorted(
        (kind.group, kind.version, kind.plural) for kind in BUILTIN_KINDS
    )


@scene(run)
async def test_built_in_kinds_are_found_by_any_of_their_names(
    _api: MemoryApi, _network: MemoryNetwork, client: Client
) -> None:
    for name in ("Deployment", "deployments", "deployment", "deploy", "deployments.apps", "Deployments.v1.apps"):
        found = client.kind(name)
        assert (found.group, found.version, found.plural) == ("apps", "v1", "deployments")
    assert client.kind("cs").plural == client.componentstatuses.plural == "componentstatuses"
    assert isinstance(client.kind("po"), Pods)
    for wrong in ("Website", "deployments.example.com", "deployments.v9.apps", ""):
        with pytest.raises(errors.ApiError, match="the server doesn't have a resource type") as caught:
            client.kind(wrong)
        assert caught.value.code == 404


def resource(plural: str, kind: str, *short: str) -> JsonObject:
    return {
        "resource": plural,
        "responseKind": {"kind": kind},
        "scope": "Namespaced",
        "verbs": ["get"],
        "singularResource": kind.lower(),
        "shortNames": list(short),
    }


@scene(run)
async def test_custom_resources_are_found_by_discovery(
    _api: MemoryApi, network: MemoryNetwork, _client: Client
) -> None:
    def group(name: str, *resources: JsonObject) -> JsonObject:
        return {"metadata": {"name": name}, "versions": [{"version": "v1", "resources": list(resources)}]}

    documents = {
        "/api": [group("", resource("pods", "Pod", "po"))],
        "/apis": [
            group("a.example", resource("sites", "Site", "st")),
            group("b.example", resource("sites", "Site")),
        ],
    }

    async def raw(request: bytes, _call: Call) -> bytes:
        found = {"items": documents[pb.RawRequest.FromString(request).path]}
        return pb.Object(json=orjson.dumps(found)).SerializeToString()

    await network.host("c").serve("c:6444", Methods({SERVICE + "GetRaw": raw}, {}))
    client = Client(network.host("one"), ["c:6444"])
    for name in ("Site", "sites", "site", "st", "sites.a.example", "SITES.v1.a.example"):
        assert (await client.find(name)).group == "a.example"
    assert (await client.find("Site.b.example")).group == "b.example"
    assert isinstance(await client.find("Pod"), Pods)
    with pytest.raises(errors.ApiError, match='resource type "absent"'):
        await client.find("absent")
    found = await client.resource_of({"apiVersion": "b.example/v1", "kind": "Site"})
    assert (found.group, found.version, found.plural) == ("b.example", "v1", "sites")
    assert (await client.resource_of({"apiVersion": "batch/v1", "kind": "Job"})).plural == "jobs"
    for version, kind in itertools.product(("", "c.example/v1"), ("Site", "")):
        with pytest.raises(errors.ApiError, match="no matches for kind"):
            await client.resource_of({"apiVersion": version, "kind": kind})


def test_an_error_can_be_rebuilt_as_a_process_pool_does() -> None:
    error = errors.invalid("", "Pod", "a", [errors.required("metadata.uid")])
    error.add_note("noted")
    copied = copy.deepcopy(error)
    assert (copied.status, str(copied), copied.__notes__) == (error.status, error.message, ["noted"])
    assert copied.is_uid_mismatch
