"""What a replica waits for, reports and sets up when it starts. Sockets and threads are simulated."""

import asyncio
import functools
import logging
import signal
from unittest.mock import AsyncMock, Mock, call

import pytest

from argosy import Client, Operator, OperatorOptions, Reconciler, Watch
from argosy._base import logs
from argosy._base.pb import api_pb2 as pb
from argosy._base.tasks import background
from argosy._kube.objects import errors
from argosy._sdk.operators import endpoints, threads, user_code, watchdog
from argosy._sdk.operators import operator as operator_module
from argosy._sdk.operators.operator import declaration_of
from argosy._sdk.operators.runtime import Runtime
from argosy._sdk.operators.webhooks import server
from argosy._sdk.raw_response import RawResponse
from tests.e2e.operators.widgets import Widget, config_map
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import DELETED, World
from tests.unit.argosy._sdk.operators.test_caches import Recording, campaigning
from tests.unit.argosy._sdk.operators.test_runtime import Replica
from tests.unit.argosy._sdk.operators.test_runtime import without_sockets as without_sockets
from tests.unit.argosy._sdk.operators.webhooks.test_withdrawal import NoteV1, NoteV2

serve_endpoints = endpoints.server


async def intercepted(world: World, before) -> Client:
    """Return a client that awaits `before(method, request)` ahead of each unary call."""
    client = await world.connect()
    send = client.call

    async def intercept(method: str, request: bytes, *, read: bool) -> object:
        await before(method, request)
        return await send(method, request, read=read)

    client.call = intercept
    return client


@pytest.mark.parametrize(("watched", "namespaces"), [((), [""]), (("a", "b"), ["a", "b"])])
@scene(virtual_time)
async def test_access_is_checked_with_one_item_in_each_namespace_that_is_watched(
    *, watched: tuple, namespaces: list
) -> None:
    class Watching(Recording):
        watches = ("nodes", Watch("secrets", namespace="own"))

    async def record(method: str, request: bytes) -> None:
        if method == "List" and (listing := pb.ListRequest.FromString(request)).limit == 1:
            checked.append((listing.target.resource, listing.target.namespace))

    checked = []
    world = World()
    async with campaigning(world, Watching, await intercepted(world, record), watch_namespaces=watched):
        assert checked == [*(("widgets", each) for each in namespaces), ("nodes", ""), ("secrets", "own")]


@pytest.mark.parametrize(("reports_warnings", "warnings"), [(False, [0, 1, 1]), (True, [0, 0, 0])])
@scene(virtual_time)
async def test_a_lasting_failure_is_logged_once_unless_it_was_explained_already(
    *, reports_warnings: bool, warnings: list, caplog: pytest.LogCaptureFixture
) -> None:
    world = World()
    client = await intercepted(world, AsyncMock(side_effect=errors.status_error(403, "", "no")))
    client.reports_warnings = reports_warnings
    async with campaigning(world, Recording, client):
        for count in warnings:
            await asyncio.sleep(2)
            assert caplog.text.count("a request keeps failing") == count
    assert ("permission denied" in caplog.text) == reports_warnings


@pytest.mark.parametrize(
    ("webhook", "reasons"),
    [
        ("", ["the caches have not synced yet"] * 3),
        ("validate", ["have no certificate yet", "are not registered yet", "the caches have not synced yet"]),
        ("convert", ["have no certificate yet", "are not registered yet", ""]),
    ],
)
@scene(virtual_time)
async def test_a_replica_names_each_thing_that_it_waits_for(
    *, webhook: str, reasons: list, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def hold(method: str, request: bytes) -> None:
        if method == "List" and (listing := pb.ListRequest.FromString(request)).limit > 1:
            await gates.get(listing.target.resource, gates["others"]).wait()

    async def serve(self: server.WebhookServer) -> None:
        await self._has_certificate.wait()
        self.is_serving = True
        await asyncio.Event().wait()

    gates = {name: asyncio.Event() for name in ("secrets", "others", "widgets")}
    listen = Mock(return_value=Mock(getsockname=lambda: ("::", 1)))
    route = Mock(return_value="127.0.0.1")
    monkeypatch.setattr(server, "listen", listen)
    monkeypatch.setattr(server, "local_address_toward", route)
    monkeypatch.setattr(server.WebhookServer, "run", serve)
    world = World()
    operator = Operator("op", [Recording], config=world)
    if webhook == "validate":
        operator.validate("pods")(print)
    if webhook == "convert":
        world.put("customresourcedefinitions", NoteV1.crd(NoteV2))
        operator.convert(NoteV1, NoteV2)(print)
        operator.convert(NoteV2, NoteV1)(print)
    client = await intercepted(world, hold)
    advertised = b'{"serverAddressByClientCIDRs": [{"serverAddress": "first:1"}, {"serverAddress": "second:1"}]}'
    client.request = AsyncMock(side_effect=[RawResponse(503, {}, b""), RawResponse(200, {}, advertised)])
    runtime = Runtime(declaration_of(operator), OperatorOptions(), client, world.host)
    running = asyncio.create_task(runtime.run())
    for gate, reason in zip(gates.values(), reasons, strict=True):
        await asyncio.sleep(1)
        assert runtime.unready_reason().removeprefix("the webhooks ") == reason
        gate.set()
    await asyncio.sleep(1)
    assert (runtime.unready_reason(), set(world.runs)) == ("", {"ns/a"})
    assert route.mock_calls == [call("first:1")] * bool(webhook)
    await background.cancel_and_wait(running)


@scene(virtual_time)
async def test_a_standby_is_ready_reports_no_controllers_and_stops_at_once(
    *, monkeypatch: pytest.MonkeyPatch
) -> None:
    serving = Mock(return_value=Mock(run=asyncio.Event().wait))
    monkeypatch.setattr(endpoints, "server", serving)
    replica = Replica(99)
    lease = {"metadata": {"name": "op", "namespace": "default"}, "spec": {"holderIdentity": "another"}}
    replica.world.put("leases", lease)
    world = await replica.start()
    samples = [line for family in serving.call_args.args[3]() for line in family if not line.startswith("#")]
    assert (replica.runtime.unready_reason(), samples) == ("", ['leader_election_master_status{name="op"} 0'])
    replica.task.cancel()
    await asyncio.sleep(0.1)
    assert (replica.task.cancelled(), world.runs) == (True, [])


@pytest.mark.parametrize(("cause", "abort_at_s"), [("outage", 12.8), ("shutdown", 27.3)])
@scene(virtual_time)
async def test_work_that_cannot_be_cancelled_ends_the_process_in_time(*, cause: str, abort_at_s: float) -> None:
    await asyncio.sleep(100)
    replica = Replica(99, 9)
    world = await replica.start()
    if cause == "outage":
        world.fail = lambda *_: errors.unavailable("away")
    else:
        replica.task.cancel()
    await asyncio.sleep(abort_at_s - 1.2)
    assert world.runs == ["a", "cancelled"]
    await asyncio.sleep(0.4)
    assert world.runs == ["a", "cancelled", "abort"]
    await background.cancel_and_wait(replica.task)


@scene(virtual_time)
async def test_an_operator_connects_under_its_own_name_and_closes_its_client(
    *, monkeypatch: pytest.MonkeyPatch
) -> None:
    world = World()
    client = await world.connect()
    client.namespace = "own"
    monkeypatch.setattr(Client, "connect", connect := Mock(return_value=client))
    operator = Operator("op", [Recording], config=world)
    operator.on_startup(lambda optional=1, other=2: world.runs.append(optional))
    await background.wait_first(operator.run(host=world.host), asyncio.sleep(1))
    connect.assert_called_once_with("", context="", field_manager="op", patience_s=2)
    assert (world.runs[:2], client.is_closed(), bool(world.one("leases", "own/op"))) == ([1, "ns/a"], True, True)


@pytest.mark.parametrize("has_logging", [False, True])
def test_main_sets_up_logging_and_a_signal_stops_new_work_at_once(has_logging: bool, monkeypatch, request) -> None:
    async def run(_options: OperatorOptions) -> None:
        operator._runtime = calls.runtime
        signal.getsignal(signal.SIGINT)(signal.SIGINT, None)
        operator._abort()
        await asyncio.wait_for(asyncio.Event().wait(), 60)

    calls = Mock()
    operator = Operator("op")
    monkeypatch.setattr(operator, "run", run)
    monkeypatch.setattr(operator_module, "os", Mock(_exit=calls.exit))
    monkeypatch.setattr(operator_module, "logging", Mock(captureWarnings=calls.capture))
    operator_module.logging.getLogger().handlers = [logging.NullHandler()] * has_logging
    monkeypatch.setattr(logs, "setup", calls.setup)
    for number in (signal.SIGINT, signal.SIGTERM):
        request.addfinalizer(functools.partial(signal.signal, number, signal.getsignal(number)))
    with pytest.raises(SystemExit):
        operator.main(["--log-level=error"])
    expected = [call.setup("error"), call.capture(True), call.runtime.begin_stopping(), call.exit(1)]
    assert calls.mock_calls == expected[has_logging:]


@pytest.mark.parametrize("is_taken", [False, True])
def test_the_endpoints_default_to_port_8080_on_loopback_or_any_other(is_taken: bool, monkeypatch, caplog) -> None:
    listen = Mock(side_effect=[OSError()] * is_taken + [Mock(getsockname=lambda: ("::1", 9, 0, 0))])
    monkeypatch.setattr(endpoints, "listen", listen)
    caplog.set_level("INFO")
    serve_endpoints("", str, str, list)
    assert listen.mock_calls == [call("127.0.0.1", 8080), call("127.0.0.1", 0)][: 1 + is_taken]
    assert "http://[::1]:9" in caplog.text


@scene(virtual_time)
async def test_a_blocked_loop_is_mentioned_once_and_unhealthy_after_ten_minutes(
    *, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async def run_on(_loop: object, _work: object, start_within_s: float | None) -> None:
        pings.append((asyncio.get_running_loop().time(), start_within_s))
        if len(pings) > 2:
            await asyncio.sleep(start_within_s or 9999)
            raise threads.NotStarted

    pings = []
    caplog.set_level("INFO")
    monkeypatch.setattr(threads, "run_on", run_on)
    watching = watchdog.Watchdog(World().host.clock, str, print)
    pinging = asyncio.create_task(watching.ping())
    await asyncio.sleep(603)
    assert (pings, watching.unhealthy_reason()) == ([(1, 5), (2, 5), (3, 5), (9, None)], "")
    await asyncio.sleep(1)
    assert watching.unhealthy_reason() == "the event loop has been blocked for 601 seconds"
    assert caplog.text.count("the event loop is blocked") == 1
    await background.cancel_and_wait(pinging)


@scene(virtual_time)
async def test_a_blocked_home_is_avoided_for_ten_seconds(*, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(threads, "run_on", run_on := AsyncMock(side_effect=threads.NotStarted))
    code = user_code.UserCode(Mock(), home=user_code.UserCode(Mock()))
    for pause_s, attempts in [(0, 1), (9.5, 1), (0.5, 2), (9.5, 2), (9, 3)]:
        await asyncio.sleep(pause_s)
        assert (await code.call(asyncio.sleep, 0, "here"), run_on.call_count) == ("here", attempts)
    assert run_on.call_args.args[2] == 0.5


@scene(virtual_time)
async def test_plain_handlers_on_virtual_time_may_read_but_not_send() -> None:
    class Mixed(Reconciler):
        resource = Widget
        owns = ("configmaps",)
        finalizer = "operators.test/cleanup"

        def reconcile(self, widget: Widget) -> None:
            with pytest.raises(RuntimeError, match="cannot send requests on virtual time"):
                self.apply(widget, {})
            self.config.runs = [self.get(Widget, "a", "ns").name, self.list(Widget)]

        async def finalize(self, widget: Widget) -> None:
            await self.delete(config_map("absent", "ns"))
            self.config.runs.append(type(self.client))

        def list(self, _resource: object) -> str:
            return "own"

    async with World().running(Mixed) as world:
        await world.edit(metadata=DELETED)
    assert world.runs == ["a", "own", Client] and hasattr(Mixed.client, "__get__")
