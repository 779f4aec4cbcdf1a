"""Tests the details of controllers, informers, work queues, elections and events, on virtual time."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from argosy import Informer, WorkQueue, meta
from argosy._base.tasks import background
from argosy._kube.objects import errors
from argosy._sdk.controllers import controller, events
from argosy._sdk.controllers.election import LeaderElector, LeaseConfig
from argosy._sdk.controllers.informer import InformerFactory
from argosy._sdk.controllers.work_queue import run_workers
from argosy._sdk.results import Event, EventType, ObjectList
from argosy._servers.lookup.resource_names import NODES, PODS
from tests.support.clock import ManualClock
from tests.support.rush import simulate_write_burst
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import World
from tests.unit.argosy._sdk.test_controllers import pod
from tests.unit.argosy._sdk.test_timing import elect, event, fail_writes, gaps_s, steady_host


class Slow(controller.Controller):
    name = "slow"
    watches = (PODS,)
    writes = (PODS, NODES)

    async def reconcile(self, key: str) -> None:
        self.config.runs.append(self.host.clock.monotonic())
        self.events.event(self.config.widget, "Normal", "Seen", key)
        await asyncio.sleep(1)


@pytest.mark.parametrize(("options", "source"), [({}, "slow"), ({"lean": True}, "other")])
@scene(virtual_time)
async def test_a_controller_has_one_worker_its_own_event_source_and_the_contexts_caches(
    *, options: dict, source: str
) -> None:
    def started(controllers: list[Slow]) -> None:
        controllers[0].enqueue_changes(controllers[0].informer(PODS))

    world = World()
    for name in "ab":
        world.put("pods", pod(name))
    context = controller.Context(world, world.host, await world.connect(), **options)
    kind = type("Named", (Slow,), {"event_source": source}) if options else Slow
    await background.wait_first(controller.run_controllers(context, [kind], started), asyncio.sleep(9))
    assert gaps_s(world) == [1]
    assert [each["source"] for each in world.all("events")] == [{"component": source}] * 2
    assert context.informers.informer(*PODS[:3]).source._lean == bool(options)
    world.put("pods", pod("c"))
    await asyncio.sleep(9)
    assert len(context.informers.informer(*PODS[:3])) == 2


@pytest.mark.parametrize(
    ("reports_warnings", "code", "counts"), [(True, 401, (1, 0)), (True, 400, (0, 3)), (False, 401, (0, 3))]
)
@scene(virtual_time)
async def test_a_users_controller_explains_an_access_problem_once(
    *, reports_warnings: bool, code: int, counts: tuple, caplog: pytest.LogCaptureFixture
) -> None:
    world = World()
    client = await world.connect()
    client.reports_warnings = reports_warnings
    failing = type("Failing", (Slow,), {"watches": ()})(controller.Context(world, world.host, client))
    failing.reconcile = AsyncMock(side_effect=[errors.status_error(code, "", "no")] * 3 + [None])
    failing.queue.add("a")
    caplog.set_level("WARNING")
    await background.wait_first(failing.run(), asyncio.sleep(1))
    assert (caplog.text.count("rejected the credentials"), caplog.text.count("reconcile failed")) == counts


@pytest.mark.parametrize(
    ("before", "written", "cached", "is_behind"),
    [("", "5", "0", True), ("", "5", "", False), ("1", "opaque", "1", False), ("1", "5", "opaque", False)],
)
def test_only_numeric_versions_hold_a_controller_back(
    before: str, written: str, cached: str, is_behind: bool
) -> None:
    slow = Slow(Mock())
    slow.informer(PODS).resource_version = before
    slow.wrote("key", PODS, {"metadata": {"resourceVersion": written}})
    slow.informer(PODS).resource_version = cached
    assert (slow.is_behind("other"), slow.is_behind("key")) == (False, is_behind)


def source_of(*pages: object, batches: tuple = ()) -> Mock:
    async def watch(**_: object):
        for batch in batches:
            yield batch
        await asyncio.Event().wait()

    listing = AsyncMock(side_effect=pages)
    return Mock(plural="pods", client=None, list=listing, watch_batches=Mock(side_effect=watch), pause=asyncio.sleep)


@pytest.mark.parametrize(("consistent", "version"), [(False, "0"), (True, "")])
@scene(virtual_time)
async def test_an_informer_joins_pages_and_transforms_every_object_that_its_handlers_see(
    *, consistent: bool, version: str
) -> None:
    deleted = [Event(EventType.DELETED, pod(name, resourceVersion="8", uid="last")) for name in ("a", "unknown")]
    bookmark = Event(EventType.BOOKMARK, {"metadata": {"resourceVersion": "9"}})
    batches = ([*deleted, bookmark], [Event(EventType.ADDED, pod("c"))])
    source = source_of(ObjectList([pod("a")], "7", "more"), ObjectList([pod("b")], "7"), batches=batches)
    informer = Informer(
        source, World().host, transform=lambda obj: {"metadata": obj["metadata"]}, consistent=consistent
    )
    seen = []
    informer.add_handler(deleted=seen.append)
    informer.on_relist(lambda: seen.append("relist"))
    await background.wait_first(informer.run(), asyncio.sleep(1))
    requests = [(call.kwargs["resource_version"], call.kwargs["continue_"]) for call in source.list.call_args_list]
    assert requests == [(version, ""), ("", "more")]
    assert informer.list() == [{"metadata": pod(name)["metadata"]} for name in "bc"]
    assert (seen, informer.resource_version) == ([{"metadata": deleted[0].object["metadata"]}], "9")
    assert source.watch_batches.call_args.kwargs["bookmarks"] is True


@pytest.mark.parametrize("code", [403, 500])
@scene(virtual_time)
async def test_an_informer_starts_its_list_over_with_pages_unless_its_token_expired(*, code: int) -> None:
    source = source_of(ObjectList([pod("a")], "7", "more"), errors.status_error(code, "", "no"), ObjectList([], "8"))
    informer = Informer(source, World().host)
    await background.wait_first(informer.run(), asyncio.sleep(1))
    assert ([call.kwargs["limit"] for call in source.list.call_args_list], len(informer)) == ([1000] * 3, 0)


@scene(virtual_time)
async def test_a_factory_shares_by_selector_and_leaves_unserved_resources_empty() -> None:
    world = World()
    world.put("pods", pod("a"))
    client = await world.connect()
    factory = InformerFactory(client, world.host)
    factory.unserved_resources = frozenset({"widgets.operators.test"})
    widgets = factory.informer("operators.test", "v1", "widgets")
    pods = factory.of(client.pods, fields={"metadata.name": "a"})
    assert pods is factory.informer("", "v1", "pods", fields="metadata.name=a") is not factory.of(client.pods)
    await factory.forget(factory.of(client.nodes))
    factory.start()
    await background.wait_first(factory.run(), asyncio.sleep(1))
    world.remove("pods", "ns/a")
    await asyncio.sleep(1)
    assert (widgets.has_synced, widgets.keys(), pods.keys(), world.lists) == (True, [], ["ns/a"], 2)
    assert not pods.source._lean


@scene(virtual_time)
async def test_a_held_queue_polls_ten_times_a_second_and_counts_its_work() -> None:
    clock = ManualClock()
    queue = WorkQueue(clock=clock)
    assert (queue.added, queue.retried, queue.running, queue.is_closed) == (0, 0, 0, False)
    queue.may_start = Mock(side_effect=[False] * 3 + [True])
    times_s = []

    async def reconcile(_key: str) -> None:
        times_s.append(asyncio.get_running_loop().time())

    queue.add_after("a", -1)
    assert len(queue) == 1
    await background.wait_first(run_workers(queue, reconcile, count=1, name="test"), asyncio.sleep(9))
    assert (times_s, queue.running, queue.is_closed) == ([pytest.approx(0.3)], 0, True)


@scene(virtual_time)
async def test_closing_a_queue_cancels_its_delayed_and_rate_limited_keys() -> None:
    queue = WorkQueue(pause_s=1)
    for _ in range(21):
        queue.add("a")
        queue.done(await queue.get())
    queue.add("a")
    queue.add_after("b", 0.5)
    assert len(queue) == 0
    queue.close()
    await asyncio.sleep(9)
    assert len(queue) == 0


@pytest.mark.parametrize(("work_s", "before_other"), [(1 / 128, 3), (1 / 64, 2), (1, 1)])
@scene(virtual_time)
async def test_a_worker_yields_after_each_twenty_milliseconds(*, work_s: float, before_other: int) -> None:
    async def reconcile(key: str) -> None:
        runs.append(key)
        clock.time_s += work_s

    runs = []
    clock = ManualClock()
    clock.time_s = 0.5
    queue = WorkQueue(clock=clock)
    for key in "abcdefghi":
        queue.add(key)
    workers = asyncio.create_task(run_workers(queue, reconcile, count=1, name="test"))
    counts = []
    for _ in range(20):
        await asyncio.sleep(0)
        counts.append(len(runs))
    assert sorted(set(counts) - {0, 9}) == list(range(before_other, 9, before_other))
    await background.cancel_and_wait(workers)


@pytest.mark.parametrize(
    "error",
    [
        errors.already_exists("", "pods", "a"),
        errors.invalid("", "Pod", "a", [errors.required("metadata.uid")]),
        errors.status_error(403, "Forbidden", "no", {"causes": [{"reason": "NamespaceTerminating"}]}),
    ],
)
@scene(virtual_time)
async def test_every_kind_of_race_is_retried_quietly(*, error: Exception, caplog: pytest.LogCaptureFixture) -> None:
    queue = WorkQueue()
    queue.retries_terminating = True
    queue.add("a")
    reconcile = AsyncMock(side_effect=[error, None])
    await background.wait_first(run_workers(queue, reconcile, count=1, name="test"), asyncio.sleep(1))
    assert (reconcile.call_count, queue.failures("a"), "WARNING" in caplog.text) == (2, 0, False)


@scene(virtual_time)
async def test_a_key_that_is_rate_limited_stays_so_while_idle_keys_are_pruned() -> None:
    async def reconcile(key: str) -> float:
        runs.append(key)
        return 0 if key == "busy" else 3

    runs = []
    queue = WorkQueue(pause_s=1)
    for key in ("busy", "calm"):
        queue.add(key)
    await background.wait_first(run_workers(queue, reconcile, count=1, name="test"), asyncio.sleep(100.5))
    assert (runs.count("busy"), runs.count("calm")) == (121, 34)


@pytest.mark.parametrize("successor", ["another", "you"])
@scene(virtual_time)
async def test_a_leader_stops_at_the_renewal_that_finds_a_successor(*, successor: str) -> None:
    world = World()
    elector, running = await elect(world)
    await asyncio.sleep(1)
    world.change("leases", "ns/lock", {"spec": {"holderIdentity": successor}})
    await asyncio.sleep(1.5)
    assert (elector.is_leader, elector.leader, elector.expires_in_s) == (False, successor, 0)
    await background.cancel_and_wait(running)


@pytest.mark.parametrize(("code", "writes"), [(403, 1), (409, 2), (500, 1)])
@scene(virtual_time)
async def test_only_a_conflict_repeats_a_renewal_or_a_release(*, code: int, writes: int) -> None:
    world = World()
    _, running = await elect(world)
    await asyncio.sleep(1)
    fail_writes(world, code)
    await asyncio.sleep(2)
    assert len(world.runs) == writes
    await background.cancel_and_wait(running)
    assert len(world.runs) == 2 * writes and running.cancelled()


@pytest.mark.parametrize(
    ("timings", "delay_s", "attempts_s"),
    [({}, 2.25, [4.55] * 3), ({}, 2.75, [5.05] * 3), ({"renew_s": 0.5, "retry_s": 0.2}, 99, [1.23, 2.23, 4.23])],
)
@scene(virtual_time)
async def test_a_candidate_creates_no_lease_that_it_failed_to_read(
    *, timings: dict, delay_s: float, attempts_s: list
) -> None:
    async def fail(method: str, *_: object, **_options: object) -> None:
        assert method == "Get"
        world.runs.append(world.host.clock.monotonic())
        await asyncio.sleep(delay_s)
        raise errors.status_error(403 if len(world.runs) % 2 else 500, "", "no")

    world = World()
    client = await world.connect()
    client.call = fail
    elector = LeaderElector(client, steady_host(world), LeaseConfig("lock", "me", **timings))
    await background.wait_first(elector.run(asyncio.Event().wait), asyncio.sleep(16))
    assert gaps_s(world)[:3] == attempts_s


@pytest.mark.parametrize(("fails_after_s", "limit_s"), [(2.25, 5), (2.75, 10)])
@scene(virtual_time)
async def test_an_attempt_that_takes_over_half_of_its_limit_doubles_the_next(
    *, fails_after_s: float, limit_s: int
) -> None:
    async def fail(*_: object, **_options: object) -> None:
        world.runs.append(world.host.clock.monotonic())
        await asyncio.sleep(99 if world.runs[1:] else fails_after_s)
        raise errors.unavailable("away")

    await asyncio.sleep(100)
    world = World()
    client = await world.connect()
    client.call = fail
    elector = LeaderElector(client, steady_host(world), LeaseConfig("lock", "me"))
    await background.wait_first(elector.run(asyncio.Event().wait), asyncio.sleep(20))
    assert gaps_s(world)[1] == limit_s + 2.3


@scene(virtual_time)
async def test_slow_renewals_keep_their_interval_and_a_hanging_release_is_given_up() -> None:
    async def fail(*_: object, **_options: object) -> None:
        world.runs.append(world.host.clock.monotonic())
        await asyncio.sleep(delays_s.pop(0))
        raise errors.unavailable("away")

    delays_s = [1.5, 2.5, 0.5, 99]
    world = World()
    client = await world.connect()
    elector = LeaderElector(client, world.host, LeaseConfig("lock", "me", lease_s=15.5))
    running = asyncio.create_task(elector.run(asyncio.Event().wait))
    await asyncio.sleep(1)
    assert world.one("leases", "kube-system/lock")["spec"]["leaseDurationSeconds"] == 16
    client.call = fail
    await asyncio.sleep(7)
    await background.cancel_and_wait(running)
    assert (gaps_s(world)[:2], world.host.clock.monotonic() - world.runs[-1]) == ([2, 2.5], pytest.approx(2))
    assert running.cancelled()


def test_a_reference_is_copied_and_may_point_to_a_container() -> None:
    given = {"kind": "Pod", "name": "a"}
    assert events.reference(given) == given and events.reference(given) is not given
    assert events.reference(given, "c") == events.reference({"kind": "Pod", "metadata": {"name": "a"}}, "c")
    assert events.reference(given, "c")["fieldPath"] == "c"


@pytest.mark.parametrize(
    "change", [{"type": "Warning"}, {"reason": "B"}, {"source": {"host": "b"}}, {"message": "b"}]
)
def test_events_that_differ_are_not_counted_together(change: dict) -> None:
    correlator = events.EventCorrelator()
    correlator.remember(*reversed(correlator.correlate(event(), 0)))
    assert [correlator.correlate(each, 0)[0]["count"] for each in (event() | change, event())] == [1, 2]


def test_a_cache_of_events_holds_as_many_as_client_gos() -> None:
    correlator = events.EventCorrelator()
    written, key = correlator.correlate(event(), 0)
    for others, count in [(4095, 2), (4096, 1)]:
        correlator.remember(key, written)
        for number in range(others):
            correlator.remember(str(number), written)
        assert correlator.correlate(event(), 0)[0]["count"] == count


@pytest.mark.parametrize(("count", "waited_s"), [(3, 20), (4, 0)])
@scene(virtual_time)
async def test_events_give_way_for_twenty_seconds_until_their_queue_is_half_full(
    *, count: int, waited_s: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(events, "QUEUE_EVENTS", 7)
    world = World()
    client = await world.connect()
    client.traffic.defers_writes = True
    recorder = events.EventRecorder(client, world.host, "test")
    world.fail = lambda *_: world.runs.append(round(world.host.clock.monotonic()))
    with simulate_write_burst(client.traffic):
        running = asyncio.create_task(recorder.run())
        for _ in range(2):
            for number in range(count):
                recorder.event({"name": str(number)}, "Normal", "Seen", "")
            await asyncio.sleep(100)
    assert world.runs == [waited_s] * count + [100 + waited_s] * count
    assert [verb for verb, *_ in world.calls] == ["create"] * count + ["patch"] * count
    await background.cancel_and_wait(running)


@scene(virtual_time)
async def test_a_repeat_of_an_event_that_was_lost_starts_a_new_one() -> None:
    world = World()
    recorder = events.EventRecorder(await world.connect(), world.host, "test")
    running = asyncio.create_task(recorder.run())
    for error in (None, errors.bad_request("no"), None):
        world.fail = Mock(return_value=error)
        recorder.event(world.widget, "Normal", "Seen", "")
        await recorder.flush(1)
    assert [verb for verb, *_ in world.calls] == ["create", "patch", "create"]
    assert [(each["count"], meta.annotations(each)) for each in world.all("events")] == [(1, {})] * 2
    await background.cancel_and_wait(running)
