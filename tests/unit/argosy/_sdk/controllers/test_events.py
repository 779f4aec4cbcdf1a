"""Test that the event recorder counts repeats, aggregates and rate-limits floods, and never raises to its caller."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

from argosy._base.host import SeededRng
from argosy._faults.simulation.core import virtual
from argosy._kube.objects import errors
from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.events import GIVE_WAY_S, EventRecorder
from argosy._wire.memory import MemoryNetwork
from tests.support.memory_api import MemoryApi
from tests.support.rush import simulate_write_burst
from tests.support.scene import scene

POD: JsonObject = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "web", "namespace": "prod", "uid": "u1", "resourceVersion": "7"},
}


def run(
    body: Callable[[MemoryApi, EventRecorder], Awaitable[None]], *, in_a_rush: bool = False, defers: bool = False
) -> None:
    async def main() -> None:
        host = virtual.virtual_host(asyncio.get_running_loop(), 1)
        api = MemoryApi(host)
        client = await api.client(MemoryNetwork(SeededRng(1)).host("one"))
        recorder = EventRecorder(client, host, "tester", node="node-1")
        task = asyncio.get_running_loop().create_task(recorder.run())
        client.traffic.defers_writes |= defers
        with simulate_write_burst(client.traffic) if in_a_rush else contextlib.nullcontext():
            await body(api, recorder)
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)

    virtual.run(main())


@scene(run)
async def test_repeats_count_up_in_one_event(api: MemoryApi, recorder: EventRecorder) -> None:
    for _ in range(3):
        recorder.event(POD, "Warning", "BackOff", "Back-off restarting")
        await asyncio.sleep(5)
    [event] = api.all("events", "prod")
    assert event["count"] == 3
    assert event["firstTimestamp"] == "2027-01-15T08:00:00Z"
    assert event["lastTimestamp"] == "2027-01-15T08:00:10Z"
    assert event["source"] == {"component": "tester", "host": "node-1"}
    assert event["involvedObject"] == {
        "apiVersion": "v1", "kind": "Pod", "name": "web", "namespace": "prod",
        "resourceVersion": "7", "uid": "u1",
    }  # fmt: skip


@scene(run)
async def test_a_changed_object_version_is_still_the_same_event(api: MemoryApi, recorder: EventRecorder) -> None:
    recorder.event(POD, "Normal", "Pulled", "m")
    recorder.event({**POD, "metadata": {**POD["metadata"], "resourceVersion": "8"}}, "Normal", "Pulled", "m")
    await recorder.flush(1)
    [event] = api.all("events")
    assert event["count"] == 2


@scene(run)
async def test_expired_event_is_recreated(api: MemoryApi, recorder: EventRecorder) -> None:
    recorder.event(POD, "Normal", "Pulled", "m")
    await recorder.flush(1)
    api.remove("events", f"prod/{api.all('events')[0]['metadata']['name']}")
    recorder.event(POD, "Normal", "Pulled", "m")
    await recorder.flush(1)
    assert [event["count"] for event in api.all("events")] == [2]


@scene(run)
async def test_similar_events_are_aggregated_and_rate_limited(api: MemoryApi, recorder: EventRecorder) -> None:
    for number in range(40):
        recorder.event(POD, "Warning", "Failed", f"message {number}")
    await recorder.flush(1)
    events = api.all("events")
    assert len(events) == 10
    combined = [event for event in events if event["message"].startswith("(combined from similar events): ")]
    assert [event["count"] for event in combined] == [25 - 9]
    assert recorder.dropped == 15
    recorder.event({**POD, "metadata": {**POD["metadata"], "uid": "u2", "name": "b"}}, "Warning", "Failed", "m")
    await recorder.flush(1)
    assert len(api.all("events")) == 11


@scene(run)
async def test_cluster_scoped_objects_and_references(api: MemoryApi, recorder: EventRecorder) -> None:
    recorder.event({"kind": "Node", "name": "node-1", "uid": "node-1"}, "Normal", "Starting", "m")
    await recorder.flush(1)
    [event] = api.all("events", "default")
    assert event["involvedObject"] == {"kind": "Node", "name": "node-1", "uid": "node-1"}


@scene(run)
async def test_api_failure_drops_only_that_event(api: MemoryApi, recorder: EventRecorder) -> None:
    api.fail = lambda _verb, _resource, _obj: errors.forbidden("", "events", "", "no")
    recorder.event(POD, "Normal", "A", "m")
    await recorder.flush(10)
    api.fail = lambda _verb, _resource, _obj: errors.unavailable("away")
    recorder.event(POD, "Normal", "B", "m")
    await recorder.flush(300)
    api.fail = lambda _verb, _resource, _obj: None
    recorder.event(POD, "Normal", "C", "m")
    await recorder.flush(10)
    assert [event["reason"] for event in api.all("events")] == ["C"]
    assert recorder.dropped == 2


@scene(run)
async def test_event_gets_a_uuid_name_when_the_objects_name_is_unusable(
    api: MemoryApi, recorder: EventRecorder
) -> None:
    role = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole"}
    for name in ("system:node", "n" * 250):
        recorder.event({**role, "metadata": {"name": name, "uid": name}}, "Normal", "Seen", "m")
    await recorder.flush(1)
    events = api.all("events", "default")
    assert len(events) == 2
    assert all(":" not in each["metadata"]["name"] and len(each["metadata"]["name"]) == 36 for each in events)


@scene(run)
async def test_warnings_share_one_limit_per_pod_and_leave_normal_events_alone(
    api: MemoryApi, recorder: EventRecorder
) -> None:
    for _ in range(30):
        recorder.event(POD, "Warning", "Unhealthy", "m", field_path="spec.containers{a}")
    recorder.event(POD, "Warning", "Failed", "m", field_path="spec.containers{b}")
    recorder.event(POD, "Normal", "Killing", "m", field_path="spec.containers{a}")
    await recorder.flush(1)
    assert [event["reason"] for event in api.all("events")] == ["Unhealthy", "Killing"]


@scene(run)
async def test_rate_limited_repeats_are_still_counted(api: MemoryApi, recorder: EventRecorder) -> None:
    for _ in range(40):
        recorder.event(POD, "Warning", "Unhealthy", "m")
    await asyncio.sleep(301)
    recorder.event(POD, "Warning", "Unhealthy", "m")
    await recorder.flush(1)
    assert [event["count"] for event in api.all("events")] == [41]


@scene(run)
async def test_containers_have_their_own_events_but_are_aggregated_together(
    api: MemoryApi, recorder: EventRecorder
) -> None:
    for name in "ab":
        recorder.event(POD, "Normal", "Started", "m", field_path=name)
    for name in "abcdefghijkl":
        recorder.event(POD, "Normal", "Pulled", name, field_path=name)
    await recorder.flush(1)
    assert [event["count"] for event in api.all("events")] == [1] * (2 + 9) + [3]


@scene(run)
async def test_a_probes_whole_output_fits_in_an_event(api: MemoryApi, recorder: EventRecorder) -> None:
    message = "Liveness probe failed: " + "x" * 10_240
    recorder.event(POD, "Warning", "Unhealthy", message)
    await recorder.flush(1)
    assert api.all("events")[0]["message"] == message


@scene(run)
async def test_an_event_survives_a_minute_without_the_api_server(api: MemoryApi, recorder: EventRecorder) -> None:
    api.fail = lambda _verb, _resource, _obj: errors.unavailable("away")
    recorder.event(POD, "Normal", "A", "m")
    await asyncio.sleep(60)
    api.fail = lambda _verb, _resource, _obj: None
    await recorder.flush(60)
    assert [event["reason"] for event in api.all("events")] == ["A"]


def pod(number: int) -> JsonObject:
    return {**POD, "metadata": {"name": f"web-{number}", "namespace": "prod", "uid": f"u{number}"}}


def run_in_a_rush(body: Callable[[MemoryApi, EventRecorder], Awaitable[None]]) -> None:
    run(body, in_a_rush=True, defers=True)


def test_events_are_not_deferred_by_default() -> None:
    async def body(api: MemoryApi, recorder: EventRecorder) -> None:
        recorder.event(POD, "Normal", "Created", "m")
        await asyncio.sleep(0.1)
        assert len(api.all("events")) == 1

    run(body, in_a_rush=True)


@scene(run_in_a_rush)
async def test_events_are_deferred_during_a_write_burst_and_keep_timestamps(
    api: MemoryApi, recorder: EventRecorder
) -> None:
    for reason in ("Created", "Started"):
        recorder.event(POD, "Normal", reason, "m")
    await asyncio.sleep(GIVE_WAY_S - 1)
    assert api.all("events") == []
    await asyncio.sleep(2)
    written = [(event["reason"], event["firstTimestamp"]) for event in api.all("events")]
    assert written == [("Created", "2027-01-15T08:00:00Z"), ("Started", "2027-01-15T08:00:00Z")]


@scene(run_in_a_rush)
async def test_warning_is_not_deferred_and_flushes_earlier_events(api: MemoryApi, recorder: EventRecorder) -> None:
    recorder.event(POD, "Normal", "Pulling", "m")
    await asyncio.sleep(1)
    recorder.event(POD, "Warning", "Failed", "m")
    recorder.event(POD, "Normal", "BackOff", "m")
    await asyncio.sleep(1)
    assert [event["reason"] for event in api.all("events")] == ["Pulling", "Failed"]
    await recorder.flush(1)
    assert len(api.all("events")) == 3


@scene(run_in_a_rush)
async def test_deferring_events_drops_none(api: MemoryApi, recorder: EventRecorder, *, monkeypatch) -> None:
    monkeypatch.setattr("argosy._sdk.controllers.events.QUEUE_EVENTS", 20)
    for number in range(100):
        recorder.event(pod(number), "Normal", "Scheduled", "m")
        await asyncio.sleep(0.01)
    await recorder.flush(1)
    assert (len(api.all("events")), recorder.dropped) == (100, 0)
