"""Tests for Events that are written through events.k8s.io, against the real API server."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.event_series import MAX_NOTE_BYTES, SERIES_IDLE_S, EventSeriesRecorder
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run

POD: JsonObject = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "namespace": "default", "uid": "u"}}


@contextlib.asynccontextmanager
async def recording(cluster: Cluster) -> AsyncIterator[EventSeriesRecorder]:
    recorder = EventSeriesRecorder(cluster.client, cluster.host, "tester", node="a")
    task = asyncio.create_task(recorder.run())
    yield recorder
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


@scene(run)
async def test_event_has_an_event_time_instead_of_timestamps(cluster: Cluster) -> None:
    async with recording(cluster) as recorder:
        recorder.record(POD, "Warning", "FailedScheduling", "Scheduling", "é" * MAX_NOTE_BYTES)
        await cluster.settle()
    [event] = await cluster.list("events")
    assert event["eventTime"] and (event["action"], event["reportingInstance"]) == ("Scheduling", "tester-a")
    assert not any(map(event.get, ("firstTimestamp", "lastTimestamp", "count", "source", "series")))
    assert event["message"].endswith("é ...")


@scene(run)
async def test_series_is_written_at_its_first_repeat_and_at_its_end(cluster: Cluster) -> None:
    async with recording(cluster) as recorder:
        for attempt in range(5):
            recorder.record(POD, "Warning", "FailedScheduling", "Scheduling", f"attempt {attempt}")
            await cluster.settle()
        [event] = await cluster.list("events")
        assert (event["message"], event["series"]["count"]) == ("attempt 0", 2)
        await cluster.settle(2 * SERIES_IDLE_S)
        recorder.record(POD, "Warning", "FailedScheduling", "Scheduling", "again")
        await cluster.settle()
    assert [event.get("series", {}).get("count") for event in await cluster.list("events")] == [5, None]
