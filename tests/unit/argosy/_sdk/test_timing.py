"""Tests when leader election and the event recorder write, on virtual time and with a fixed jitter."""

import asyncio
import itertools
from dataclasses import replace
from types import SimpleNamespace

import pytest

from argosy import Host
from argosy._base.tasks import background
from argosy._kube.objects import errors
from argosy._sdk.controllers import events
from argosy._sdk.controllers.election import LeaderElector, LeaseConfig
from argosy._sdk.retries import RelistBackoff, RequestRetries
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import World


def steady_host(world: World) -> Host:
    return replace(world.host, rng=SimpleNamespace(random=lambda: 0.75))


def fail_writes(world: World, code: int) -> None:
    """Reject every write, and record its time in `runs`."""

    def fail(*_: object) -> errors.ApiError:
        world.runs.append(world.host.clock.monotonic())
        return errors.status_error(code, "", "no")

    world.fail = fail


def gaps_s(world: World) -> list[float]:
    return [round(later - earlier, 2) for earlier, later in itertools.pairwise(world.runs)]


async def elect(world: World, **options: object) -> tuple[LeaderElector, asyncio.Task]:
    await asyncio.sleep(100)
    elector = LeaderElector(await world.connect(), steady_host(world), LeaseConfig("lock", "me", "ns"), **options)
    assert (elector.is_leader, elector.leads_for_s, elector.expires_in_s, elector.transitions) == (False, 0, 0, 0)
    return elector, asyncio.create_task(elector.run(asyncio.Event().wait))


@pytest.mark.parametrize(
    ("holder", "duration_s", "attempts"),
    [("another", 30, 14), ("you", None, 7), ("gone", 30, 3), ("", 30, 0), ("me", 30, 0)],
)
@scene(virtual_time)
async def test_a_lease_is_taken_once_its_own_duration_has_passed(
    *, holder: str, duration_s: int, attempts: int
) -> None:
    world = World()
    spec = {"holderIdentity": holder, "leaseDurationSeconds": duration_s, "leaseTransitions": 3, "acquireTime": "old"}
    world.put("leases", {"metadata": {"name": "lock", "namespace": "ns"}, "spec": spec})
    elector, running = await elect(world, is_gone=lambda name: name == "gone")
    await asyncio.sleep(attempts * 2.3 + 1)
    assert (elector.leads_for_s, elector.expires_in_s) == pytest.approx((9, 14), abs=0.1)
    assert len(world.calls) == 1
    await background.cancel_and_wait(running)
    spec = world.one("leases", "ns/lock")["spec"]
    assert (elector.transitions, spec["acquireTime"] == "old") == ((3, True) if holder == "me" else (4, False))
    assert (elector.is_leader, spec["holderIdentity"], spec["leaseDurationSeconds"]) == (False, "", 1)


@scene(virtual_time)
async def test_a_leader_restores_a_deleted_lease_and_retries_until_its_deadline() -> None:
    world = World()
    elector, running = await elect(world)
    await asyncio.sleep(1)
    world.remove("leases", "ns/lock")
    await asyncio.sleep(2)
    assert world.one("leases", "ns/lock")["spec"]["leaseTransitions"] == 0
    fail_writes(world, 500)
    await asyncio.sleep(15)
    assert gaps_s(world) == pytest.approx([2, 2, 2, 1.5, 0.5, 2.3, 2.3], abs=0.05)
    assert (elector.is_leader, elector.leads_for_s, elector.expires_in_s) == (False, 0, 0)
    await background.cancel_and_wait(running)


@pytest.mark.parametrize("successor", ["another", "you"])
@scene(virtual_time)
async def test_a_successors_lease_is_not_released(*, successor: str) -> None:
    world = World()
    _, running = await elect(world)
    await asyncio.sleep(1)
    taken = world.change("leases", "ns/lock", {"spec": {"holderIdentity": successor}})
    await background.cancel_and_wait(running)
    assert world.all("leases") == [taken] and running.cancelled()


@pytest.mark.parametrize("renew_s", [5, 6, 15, 16])
def test_the_renew_deadline_lies_between_a_jittered_retry_and_the_lease(renew_s: int) -> None:
    LeaseConfig("lock", "me", renew_s=6.1, retry_s=5)
    with pytest.raises(ValueError, match="invalid leader election timings"):
        LeaseConfig("lock", "me", renew_s=renew_s, retry_s=5)


@pytest.mark.parametrize(
    ("code", "pauses_s"),
    [(403, []), (499, []), (429, [1, 2]), (500, [1, 2]), (504, [1, 2]), (503, [1, 2, 4, 8, *[10] * 11])],
)
@scene(virtual_time)
async def test_an_event_is_retried_longest_while_the_server_is_unavailable(*, code: int, pauses_s: list) -> None:
    world = World()
    recorder = events.EventRecorder(await world.connect(), steady_host(world), "test")
    running = asyncio.create_task(recorder.run())
    recorder.event(world.widget, "Normal", "Seen", "again")
    await recorder.flush(1)
    fail_writes(world, code)
    recorder.event(world.widget, "Normal", "Seen", "again")
    await recorder.flush(1)
    await asyncio.sleep(300)
    assert gaps_s(world) == pytest.approx([1.25 * each for each in pauses_s], abs=0.05)
    assert recorder.dropped == 1
    await background.cancel_and_wait(running)


@scene(virtual_time)
async def test_events_are_bounded_and_named_after_their_time(*, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(events, "QUEUE_EVENTS", 3)
    world = World()
    recorder = events.EventRecorder(await world.connect(), world.host, "test")
    now_ns = int(world.host.clock.now() * 1e9)
    for reason in "ABCDE":
        recorder.event(world.widget, "Normal", reason, "x" * 40000, annotations={"a": "b"})
    await background.wait_first(recorder.flush(5), recorder.run())
    written = [
        (each["metadata"]["name"], each["metadata"]["annotations"], len(each["message"]))
        for each in world.all("events")
    ]
    assert (written, recorder.dropped) == (
        [(f"a.{now_ns + number:016x}", {"a": "b"}, 16384) for number in range(3)],
        2,
    )


def event(message: str = "", name: str = "a") -> dict:
    fields = dict.fromkeys(("source", "type", "reason", "reportingComponent", "firstTimestamp"), "")
    return fields | {"metadata": {"name": name}, "involvedObject": {"name": name}, "message": message, "count": 1}


def test_an_object_earns_one_event_in_five_minutes_as_in_client_go() -> None:
    correlator = events.EventCorrelator()
    allowed = {1000: 25, 1299.5: 0, 1300.5: 1, 2201: 3, 99999: 25}
    assert {at_s: sum(bool(correlator.correlate(event(), at_s)) for _ in range(30)) for at_s in allowed} == allowed


@pytest.mark.parametrize(("gap_s", "combined"), [(600, [9, 10]), (601, [])])
def test_similar_events_are_combined_while_at_most_ten_minutes_apart(gap_s: int, combined: list) -> None:
    correlator = events.EventCorrelator()
    assert [
        number
        for number in range(11)
        if "combined" in correlator.correlate(event(str(number)), number * gap_s)[0]["message"]
    ] == combined


def test_the_least_recently_used_event_is_forgotten(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(events, "CACHE_ENTRIES", 2)
    correlator = events.EventCorrelator()
    for name, count in zip("abacab", [1, 1, 2, 1, 3, 1], strict=True):
        written, key = correlator.correlate(event(name=name), 0)
        correlator.remember(key, written)
        assert written["count"] == count


def test_an_outage_and_a_relist_are_remembered_for_ten_seconds() -> None:
    attempts = RequestRetries(999, 1, read=True)
    attempts.after_no_response(errors.unavailable("down"), 100)
    assert [
        attempts.after_rejection(errors.status_error(code, "", ""), at_s)
        for code, at_s in [(401, 101), (404, 101), (403, 109.5), (403, 110), (403, 201)]
    ] == [None, None, 0.2, None, None]
    relists = RelistBackoff()
    for age_s, delay_s in [(1, 0), (1, 0.8), (9.5, 1.6), (10, 0), (101, 0)]:
        relists.record_list(100)
        assert relists.next_delay_s(100 + age_s) == delay_s


@scene(virtual_time)
async def test_a_candidate_gives_each_attempt_that_hangs_twice_the_time() -> None:
    async def hang(*_: object, **_options: object) -> None:
        world.runs.append(world.host.clock.monotonic())
        await asyncio.Event().wait()

    world = World()
    client = await world.connect()
    client.call = hang
    elector = LeaderElector(client, steady_host(world), LeaseConfig("lock", "me"))
    await background.wait_first(elector.run(asyncio.Event().wait), asyncio.sleep(700))
    assert gaps_s(world) == pytest.approx([limit_s + 2.3 for limit_s in (5, 10, 20, 40, 80, 160, 300)])


@pytest.mark.parametrize(("kind", "sizes"), [("Normal", [16, 16, 16, 16, 6]), ("Warning", [64, 6])])
@scene(virtual_time)
async def test_warnings_are_written_in_larger_batches(*, kind: str, sizes: list) -> None:
    async def write(*_: object, **_options: object) -> dict:
        world.runs.append(world.host.clock.monotonic())
        return await asyncio.sleep(1, {})

    world = World()
    client = await world.connect()
    client.call = write
    recorder = events.EventRecorder(client, world.host, "test")
    for number in range(70):
        recorder.event({"name": str(number)}, kind, "Seen", "")
    await background.wait_first(recorder.run(), asyncio.sleep(9))
    assert [len(list(batch)) for _, batch in itertools.groupby(world.runs)] == sizes
