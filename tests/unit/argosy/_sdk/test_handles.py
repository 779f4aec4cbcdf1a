"""Tests what a resource handle and its client put into requests, over channels whose responses a test queues."""

import asyncio
import dataclasses
import gc
from unittest.mock import Mock

import orjson
import pytest

from argosy import ApiError, Client, SyncClient
from argosy._base.pb import api_pb2 as pb
from argosy._kube.kinds import BUILTIN_KINDS
from argosy._kube.objects import errors
from argosy._sdk import discovery
from argosy._sdk.config.credentials import Credential
from argosy._sdk.config.exec_plugin import PluginResult
from argosy._sdk.config.kubeconfig import Entry
from argosy._sdk.config.server import ExecConfig, Impersonation, ServerConfig, UserConfig
from argosy._sdk.connection import ClusterAccess
from argosy._sdk.controllers.election import LeaseConfig
from argosy._sdk.controllers.informer import Handler
from argosy._sdk.watch import WaitTarget
from argosy._sdk.writing import partial_objects
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.test_requests import DOWN, OBJECT, Servers, events, rejection

PARTIAL = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "uid": "1"}}


def page(*items: dict, token: str = "") -> pb.ObjectList:
    return pb.ObjectList(items=map(orjson.dumps, items), resource_version="1", **{"continue": token})


@scene(virtual_time)
async def test_only_namespaced_built_in_resources_get_the_clients_namespace() -> None:
    servers = Servers()
    client = servers.connect()
    assert await client.default_namespace("", "v1", "pods") == ""
    client.use_namespace("ns")
    for kind in BUILTIN_KINDS:
        namespace = await client.default_namespace(kind.group, kind.version, kind.plural)
        assert namespace == ("ns" if kind.namespaced else ""), kind.plural
    assert servers.calls == []


@pytest.mark.parametrize(
    ("derive", "omitted", "flags"),
    [
        (lambda pods: pods, None, (False, False, False)),
        (lambda pods: pods.lean(), None, (False, False, True)),
        (lambda pods: pods.metadata_only().lean(), "BODY_AND_ANNOTATIONS", (True, False, False)),
        (lambda pods: pods.metadata_only(annotations=True).lean(), "BODY", (False, True, True)),
    ],
)
@scene(virtual_time)
async def test_lists_and_watches_request_and_mark_what_their_handle_omits(*, derive, omitted, flags: tuple) -> None:
    servers = Servers(page(PARTIAL), pb.WatchEvents(events=[pb.WatchEvent(type="ADDED", json=orjson.dumps(PARTIAL))]))
    pods = derive(servers.connect().pods)
    objects = [*(await pods.list()).items, *[event.object async for event in pods.watch()]]
    assert [getattr(partial_objects.omitted_from(obj), "name", None) for obj in objects] == [omitted] * 2
    for call, message in zip(servers.calls, (pb.ListRequest, pb.WatchRequest), strict=True):
        request = message.FromString(call.request)
        assert (request.metadata_only, request.annotated_metadata_only, request.without_managed_fields) == flags


def test_a_sync_handle_omits_annotations_by_default() -> None:
    with SyncClient(Servers(page(PARTIAL)).connect) as client:
        (listed,) = client.pods.metadata_only().list().items
    assert partial_objects.omitted_from(listed) is partial_objects.Omitted.BODY_AND_ANNOTATIONS


@pytest.mark.parametrize("change", [{"spec": {}}, {"metadata": {"name": "a"}}])
def test_a_whole_or_new_object_is_never_taken_for_a_partial_one(change: dict) -> None:
    obj = PARTIAL | change
    partial_objects.mark([obj], has_annotations=False)
    assert partial_objects.omitted_from(obj) is partial_objects.omitted_from({}) is None


def test_an_object_with_fewer_keys_is_not_marked() -> None:
    obj = {"apiVersion": "v1", "metadata": {"uid": "1"}}
    partial_objects.mark([obj], has_annotations=False)
    assert partial_objects.omitted_from(obj) is None


@scene(virtual_time)
async def test_a_list_whose_token_expires_starts_over_with_the_largest_limit() -> None:
    servers = Servers(page(OBJECT, token="x"), rejection(errors.expired("old")), page(OBJECT))
    listed = await servers.connect().pods.list(resource_version="0")
    assert (listed.items, listed.remaining) == ([OBJECT], None)
    requests = [pb.ListRequest.FromString(call.request) for call in servers.calls]
    assert [(each.resource_version, each.limit) for each in requests] == [("0", 0), ("", 0), ("", 2**31 - 1)]
    assert {each.limit_bytes for each in requests} == {8 << 20}
    servers.queued += [page(token="x"), rejection(errors.status_error(403, "", "revoked"))]
    with pytest.raises(ApiError, match="revoked"):
        await servers.connect().pods.list()


@pytest.mark.parametrize(("namespace", "threshold"), [("", 10), ("ns", 1000)])
@scene(virtual_time)
async def test_a_long_list_lets_others_run_and_spares_a_users_collector(
    *, namespace: str, threshold: int, request: pytest.FixtureRequest
) -> None:
    before = gc.get_threshold()
    request.addfinalizer(lambda: gc.set_threshold(*before))
    gc.set_threshold(before[0], 10)
    client = Servers(page(*[{}] * 450)).connect()
    client.namespace = namespace
    client.parse_json = Mock(side_effect=lambda _: gc.get_threshold()[1])
    listing = asyncio.create_task(client.pods.list())
    decoded = set()
    while not listing.done():
        decoded.add(client.parse_json.call_count)
        await asyncio.sleep(0)
    assert (decoded, set(listing.result().items)) == ({0, 200, 400}, {threshold})


@pytest.mark.parametrize(("own", "given", "used"), [("", "", "default"), ("own", "", "own"), ("own", "ns", "ns")])
@scene(virtual_time)
async def test_calls_for_one_pod_default_to_the_clients_namespace(*, own: str, given: str, used: str) -> None:
    servers = Servers(page(), [], [])
    client = servers.connect()
    if own:
        client.use_namespace(own)
    await client.pods.wait("a", namespace=given, deleted=True)
    await client.pods.proxy("a", namespace=given)
    assert [line async for line in client.pods.logs("a", namespace=given)] == []
    with pytest.raises(ApiError, match="not Running"):
        servers.queued.append(pb.Object(json=orjson.dumps(PARTIAL)))
        await client.pods.port_forward("a", 80, namespace=given).__aenter__()
    listing, proxying, *others = (call.request for call in servers.calls)
    targets = [
        pb.ListRequest.FromString(listing),
        pb.LogRequest.FromString(others[0]),
        pb.GetRequest.FromString(others[1]),
    ]
    assert {each.target.namespace for each in targets} == {used}
    assert pb.RawRequest.FromString(proxying).path == f"/api/v1/namespaces/{used}/pods/a/proxy/"


@scene(virtual_time)
async def test_by_default_a_client_with_addresses_sends_each_request_once_and_no_token() -> None:
    servers = Servers(DOWN, DOWN, DOWN)
    for request in (servers.connect().pods.get("a"), anext(servers.connect("ab").pods.watch())):
        with pytest.raises(ApiError, match="down"):
            await request
    with pytest.raises(ApiError, match="down"):
        await servers.connect("ab").pods.exec("a", ["true"])
    assert [call.metadata for call in servers.calls] == [{}] * 3
    with pytest.raises(ValueError, match="at least one"):
        Client(servers, [])


@scene(virtual_time)
async def test_a_stream_is_retried_within_its_patience_unless_its_input_is_spent() -> None:
    await asyncio.sleep(100)
    servers = Servers(*[rejection(errors.timeout("slow", 2))] * 3, rejection(errors.too_many_requests("busy", 1)))
    pods = servers.connect(patience_s=5).pods
    with pytest.raises(ApiError, match="slow"):
        await anext(pods.watch())
    with pytest.raises(ApiError, match="busy"):
        await pods.exec("a", ["true"])
    assert servers.times_s() == [0, 2, 4, 4]


@scene(virtual_time)
async def test_concurrent_failures_move_on_by_only_one_server() -> None:
    async def fail(address: str) -> None:
        called.append(address)
        await asyncio.sleep(len(called))
        raise DOWN

    called = []
    client = Client(Mock(dial=lambda address, _: Mock(unary=lambda *_, **__: fail(address))), list("abc"))
    for _ in range(4):
        await asyncio.gather(client.pods.delete("a"), client.pods.delete("b"), return_exceptions=True)
    assert "".join(called) == "aabbccaa"


@pytest.mark.parametrize(("reports_warnings", "validation"), [(False, ""), (True, "Warn")])
@scene(virtual_time)
async def test_a_users_client_asks_for_warnings_and_takes_a_rejection_as_a_sign_of_life(
    *, reports_warnings: bool, validation: str
) -> None:
    client = Servers(DOWN, rejection(errors.bad_request("no"))).connect()
    client.reports_warnings = reports_warnings
    assert client.write_options() == pb.WriteOptions(field_manager="argosy", field_validation=validation)
    await asyncio.gather(client.pods.delete("a"), client.pods.delete("a"), return_exceptions=True)
    assert client.is_reachable == reports_warnings


@scene(virtual_time)
async def test_a_websocket_needs_an_open_client_that_knows_the_https_port() -> None:
    client = Servers().connect()
    for message in ("need a client from Client.connect", "the client is closed"):
        with pytest.raises(ApiError, match=message):
            await client.websocket("/", []).__aenter__()
        await client.close()


@scene(virtual_time)
async def test_an_empty_watch_message_is_no_batch() -> None:
    pods = Servers([events(), events("ADDED", "ADDED"), events("ERROR")]).connect().pods
    batches = pods.watch_batches()
    assert len(await anext(batches)) == 2
    with pytest.raises(ApiError, match="old"):
        await anext(batches)


@scene(virtual_time)
async def test_a_built_in_kind_is_found_in_each_of_its_versions() -> None:
    servers = Servers()
    client = servers.connect()
    for kind in (each for each in BUILTIN_KINDS if each.other_versions):
        for version in (kind.version, *(each.version for each in kind.other_versions)):
            obj = {"apiVersion": f"{kind.group}/{version}", "kind": kind.kind}
            for handle in (client.kind(f"{kind.plural}.{version}.{kind.group}"), await client.resource_of(obj)):
                assert (handle.group, handle.version, handle.plural) == (kind.group, version, kind.plural)
    assert (await client.resource_of(PARTIAL)).plural == "pods" and servers.calls == []


@pytest.mark.parametrize(
    "record",
    [
        *(ClusterAccess, Credential, Entry, ExecConfig, Impersonation, PluginResult, ServerConfig, UserConfig),
        *(discovery.ApiResource, discovery.Discovery, Handler, LeaseConfig, WaitTarget),
    ],
)
def test_records_that_clients_and_threads_share_are_read_only(record: type) -> None:
    with pytest.raises(dataclasses.FrozenInstanceError):
        setattr(object.__new__(record), dataclasses.fields(record)[0].name, None)
