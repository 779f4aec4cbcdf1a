"""Test that the work queue deduplicates keys, gives each to one worker at a time, and backs off after failures."""

import asyncio

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy._kube.objects.errors import ApiError, status_error
from argosy._sdk.controllers.work_queue import BURST, WorkQueue, run_workers
from tests.support.scene import scene, virtual_time


@scene(virtual_time)
async def test_duplicate_keys_are_queued_once() -> None:
    queue = WorkQueue()
    for key in ("a", "b", "a", "a"):
        queue.add(key)
    assert [await queue.get() for _ in range(len(queue))] == ["a", "b"]


@scene(virtual_time)
async def test_key_added_while_processing_is_requeued_after_done() -> None:
    queue = WorkQueue()
    queue.add("a")
    key = await queue.get()
    queue.add("a")
    assert len(queue) == 0
    queue.done(key)
    assert len(queue) == 1
    assert await queue.get() == "a"
    queue.done("a")
    assert queue.idle


@scene(virtual_time)
async def test_of_several_delays_the_earliest_counts() -> None:
    loop, queue = asyncio.get_running_loop(), WorkQueue()
    queue.add_after("a", 10)
    queue.add_after("a", 3)
    queue.add_after("a", 7)
    await queue.get()
    first = loop.time()
    queue.done("a")
    await asyncio.sleep(60)
    assert [first, float(len(queue))] == [pytest.approx(3), 0]


@scene(virtual_time)
async def test_back_off_doubles_to_its_bound_and_forget_resets_it() -> None:
    queue = WorkQueue()
    pauses = [queue.add_failed("a") for _ in range(20)]
    assert pauses[:4] == pytest.approx([0.005, 0.01, 0.02, 0.04])
    assert pauses[19] == 1000.0
    queue.forget("a")
    assert queue.add_failed("a") == pytest.approx(0.005)


@scene(virtual_time)
async def test_workers_repeat_failures_and_requeue_after() -> None:
    loop, queue = asyncio.get_running_loop(), WorkQueue()
    seen: list[tuple[str, float]] = []

    async def reconcile(key: str) -> float | None:
        seen.append((key, round(loop.time(), 3)))
        if len(seen) < 3:
            raise RuntimeError("not yet")
        return 5.0 if len(seen) == 3 else None

    task = loop.create_task(run_workers(queue, reconcile, count=2, name="test"))
    queue.add("a")
    await asyncio.sleep(60)
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    assert seen == [("a", 0.0), ("a", 0.005), ("a", 0.015), ("a", 5.015)]


@scene(virtual_time)
async def test_namespace_terminating_error_is_not_retried() -> None:
    terminating = {"causes": [{"reason": "NamespaceTerminating"}]}
    refusals = {
        "going/web": status_error(403, "Forbidden", "it is being terminated", terminating),
        "other/web": status_error(403, "Forbidden", "nobody may"),
    }
    loop, queue = asyncio.get_running_loop(), WorkQueue()
    seen: list[str] = []

    async def reconcile(key: str) -> float | None:
        seen.append(key)
        raise ApiError(refusals[key].status)

    task = loop.create_task(run_workers(queue, reconcile, count=1, name="test"))
    for key in refusals:
        queue.add(key)
    await asyncio.sleep(0.02)
    queue.add("going/web")
    await asyncio.sleep(0.001)
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    assert seen == ["going/web", "other/web", "other/web", "other/web", "going/web"]


@given(adds=st.lists(st.tuples(st.sampled_from("abc"), st.integers(0, 4)), max_size=40), workers=st.integers(1, 4))
@scene(virtual_time)
async def test_no_key_is_worked_on_twice_at_once_and_the_last_change_is_seen(
    *, adds: list[tuple[str, int]], workers: int
) -> None:
    loop, queue = asyncio.get_running_loop(), WorkQueue()
    version = dict.fromkeys("abc", 0)
    done = dict.fromkeys("abc", 0)
    busy = dict.fromkeys("abc", 0)

    async def reconcile(key: str) -> None:
        busy[key] += 1
        assert busy[key] == 1
        seen = version[key]
        await asyncio.sleep(2)
        done[key] = seen
        busy[key] -= 1

    task = loop.create_task(run_workers(queue, reconcile, count=workers, name="test"))
    for key, pause in adds:
        version[key] += 1
        queue.add(key)
        await asyncio.sleep(pause)
    await asyncio.sleep(600)
    assert queue.idle
    assert done == version
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


@scene(virtual_time)
async def test_hot_key_is_rate_limited_and_its_updates_are_coalesced() -> None:
    loop, queue = asyncio.get_running_loop(), WorkQueue(pause_s=0.1)
    busy: list[float] = []
    calm: list[float] = []

    async def reconcile(key: str) -> None:
        (busy if key == "a" else calm).append(loop.time())

    workers = loop.create_task(run_workers(queue, reconcile, count=2, name="test"))
    for number in range(300):
        queue.add("a")
        if number % 20 == 0:
            queue.add("b")
        await asyncio.sleep(0.01)
    await asyncio.sleep(1)
    workers.cancel()
    assert calm == [pytest.approx(0.2 * number) for number in range(15)]
    assert busy[:BURST] == [pytest.approx(0.01 * number) for number in range(BURST)]
    assert len(busy) == pytest.approx(BURST + 30, abs=3)
    assert busy[-1] >= 2.99


@scene(virtual_time)
async def test_awaiting_a_cancelled_task_fails_only_that_key() -> None:
    queue, runs = WorkQueue(), []

    async def reconcile(key: str) -> None:
        runs.append(key)
        if len(runs) == 1:
            raise asyncio.CancelledError

    queue.add("a")
    workers = asyncio.create_task(run_workers(queue, reconcile, count=1, name="test"))
    await asyncio.sleep(1)
    assert (runs, workers.done()) == (["a", "a"], False)
    workers.cancel()


@scene(virtual_time)
async def test_a_busy_worker_lets_other_tasks_run() -> None:
    runs = []

    class BusyClock:
        def monotonic(self) -> float:
            return len(runs) * 0.04

    async def reconcile(key: str) -> None:
        runs.append(key)
        if len(runs) == 1:
            asyncio.get_running_loop().call_soon(runs.append, "other")

    queue = WorkQueue(clock=BusyClock())
    for key in "ab":
        queue.add(key)
    workers = asyncio.create_task(run_workers(queue, reconcile, count=1, name="test"))
    await asyncio.sleep(1)
    assert runs == ["a", "other", "b"]
    workers.cancel()
