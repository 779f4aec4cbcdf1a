"""Tests controllers together with the shared informers and work queues that they are built from."""

import asyncio
import itertools
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from argosy import Informer, WorkQueue, meta
from argosy._base.tasks import background
from argosy._base.tasks.slices import SLICE_ITEMS
from argosy._kube.objects import errors
from argosy._sdk.controllers import controller
from argosy._sdk.controllers.informer import InformerFactory
from argosy._sdk.controllers.work_queue import run_workers
from argosy._sdk.results import ObjectList
from argosy._servers.lookup.resource_names import NODES, PODS
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import World


def pod(name: str, **metadata: object) -> dict:
    return {"metadata": {"name": name, "namespace": "ns", **metadata}, "spec": {"nodeName": name}}


class Labeler(controller.Controller):
    name = "labeler"
    watches = writes = (PODS,)

    def __init__(self, context: controller.Context) -> None:
        super().__init__(context)
        self.enqueue_changes(self.informer(PODS))
        self.queue.add("ns/a")

    async def reconcile(self, key: str) -> None:
        self.config.runs.append((self.informer(PODS).has_synced, self.queue.running))
        name = meta.split_key(key)[1]
        await self.reader(PODS).get(name, namespace="ns")
        await self.writer(PODS).patch(name, {"metadata": {"labels": {"seen": "yes"}}}, namespace="ns")

    def loops(self) -> tuple:
        return (lambda: asyncio.sleep(5),)


@pytest.mark.async_errors
@scene(virtual_time)
async def test_a_controller_works_on_a_synced_cache_until_one_of_its_loops_ends(*, caplog) -> None:
    world = World()
    for name in "ab":
        world.put("pods", pod(name))
    context = controller.Context(world, world.host, await world.connect())
    with pytest.raises(RuntimeError, match="must run until cancelled"):
        await controller.run_controllers(context, [Labeler])
    assert [meta.labels(each) for each in world.all("pods")] == [{"seen": "yes"}] * 2
    assert set(world.runs) == {(True, 1)} and "controller failed" in caplog.text
    with pytest.raises(KeyError, match="cannot write nodes"):
        Labeler(context).writer(NODES)


@scene(virtual_time)
async def test_indexes_and_later_handlers_survive_a_failing_handler(*, caplog) -> None:
    world = World()
    indexes = {
        "node": controller.by_node,
        "label": controller.by_labels,
        "controller": controller.by_controller,
        "orphan": controller.by_orphanhood,
    }
    informer = Informer((await world.connect()).pods, world.host, indexes=indexes)
    informer.add_handler(updated=lambda *_: 1 / 0, deleted=lambda _: 1 / 0)
    informer.add_handler(
        updated=lambda _, new: world.runs.append("updated"), deleted=lambda _: world.runs.append("deleted")
    )
    informer.remove_handler(informer.add_handler(added=world.runs.append))
    owned = world.put("pods", pod("a", ownerReferences=[meta.owner_reference(world.widget)]))
    orphan = world.put("pods", pod("b", labels={"a": "b"}))
    running = asyncio.create_task(informer.run())
    await informer.wait_synced()
    assert controller.controlled_by(informer, world.widget) == [owned]
    assert informer.by_index("label", "ns/a=b") == informer.by_index("orphan", "ns") == [orphan]
    world.put("pods", pod("b"))
    world.remove("pods", "ns/b")
    await asyncio.sleep(1)
    assert (world.runs, informer.count("ns"), world.lists) == (["updated", "deleted"], 1, 1)
    assert informer.is_indexed("node", "a") and not informer.is_indexed("node", "b")
    assert "update handler failed" in caplog.text and "delete handler failed" in caplog.text
    await background.cancel_and_wait(running)


@pytest.mark.parametrize(
    ("first", "second"),
    [("informer", "informer"), ("informer", "metadata_informer"), ("metadata_informer", "metadata_informer")],
)
@scene(virtual_time)
async def test_a_shared_informer_runs_until_its_last_user_releases_it(*, first: str, second: str) -> None:
    world = World()
    factory = InformerFactory(await world.connect(), world.host)
    nodes = factory.informer("", "v1", "nodes")
    await asyncio.sleep(1)
    assert not nodes.has_synced
    factory.start()
    pods = getattr(factory, first)("", "v1", "pods")
    assert getattr(factory, second)("", "v1", "pods") is pods
    await factory.wait_synced()
    assert pods.has_synced
    for name in "ab":
        await factory.release(pods)
        for resource in ("pods", "nodes"):
            world.put(resource, pod(name))
        await asyncio.sleep(1)
    assert (pods.keys(), len(nodes), "spec" in pods.get("ns/a")) == (["ns/a"], 2, first == "informer")
    await factory.stop()
    late = factory.informer("", "v1", "pods")
    await asyncio.sleep(1)
    assert not late.has_synced


@pytest.mark.parametrize(
    ("code", "has_synced", "longest_s"),
    [(403, True, 10), (404, True, 2), (404, False, 10), (401, False, 10), (500, True, 10)],
)
@scene(virtual_time)
async def test_an_informer_polls_a_removed_resource_more_often(
    *, code: int, has_synced: bool, longest_s: int
) -> None:
    async def list_(**request: object) -> ObjectList:
        requests.append(request)
        if has_synced and len(requests) == 1:
            return ObjectList([], "7")
        return fail()

    def fail(**_: object):
        raise errors.status_error(code, "", "no")

    async def pause(seconds: float) -> None:
        pauses_s.append(seconds)
        await asyncio.sleep(seconds)

    requests = []
    pauses_s = []
    source = SimpleNamespace(plural="pods", list=list_, watch_batches=fail, pause=pause)
    informer = Informer(source, replace(World().host, rng=SimpleNamespace(random=lambda: 0.75)))
    running = asyncio.create_task(informer.run())
    forbidden = asyncio.create_task(informer.wait_forbidden())
    await asyncio.sleep(60)
    assert (pauses_s[0], pauses_s[-1], forbidden.done()) == (0.125, 1.25 * longest_s, code == 403)
    assert (requests[-1]["resource_version"], requests[-1]["limit"]) == (("7", 0) if has_synced else ("0", 1000))
    await background.cancel_and_wait(running, forbidden)


@pytest.mark.parametrize(("requested_s", "burst", "interval_s"), [(0, 21, 2), (8, 6, 8), (999, 2, 40)])
@scene(virtual_time)
async def test_a_busy_key_gets_a_burst_and_then_its_own_bounded_interval(
    *, requested_s: int, burst: int, interval_s: int
) -> None:
    async def reconcile(key: str) -> float | None:
        times_s.append(asyncio.get_running_loop().time())
        queue.slow_down(key, requested_s)
        return 0 if len(times_s) < 50 else None

    times_s = []
    queue = WorkQueue(pause_s=2)
    workers = asyncio.create_task(run_workers(queue, reconcile, count=1, name="test"))
    for _ in range(2):
        times_s.clear()
        queue.add("a")
        assert queue.idle is False
        await asyncio.sleep(3000)
        assert [round(b - a) for a, b in itertools.pairwise(times_s)] == [0] * (burst - 1) + [interval_s] * (
            50 - burst
        )
        assert queue.idle
    await background.cancel_and_wait(workers)


@pytest.mark.parametrize(
    ("reason", "is_reported", "is_logged"),
    [("Conflict", False, False), ("Forbidden", True, False), ("Forbidden", False, True)],
)
@scene(virtual_time)
async def test_races_and_reported_errors_are_retried_quietly(
    *, reason: str, is_reported: bool, is_logged: bool, caplog
) -> None:
    async def reconcile(_key: str) -> None:
        raise errors.status_error(400, reason, "no")

    queue = WorkQueue()
    queue.add("a")
    workers = asyncio.create_task(run_workers(queue, reconcile, count=1, name="test", report=lambda _: is_reported))
    await asyncio.sleep(1)
    assert (queue.failures("a"), queue.failures("b"), "WARNING" in caplog.text) == (8, 0, is_logged)
    assert [queue.add_failed("a") for _ in range(1100)][-1] == 1000
    await background.cancel_and_wait(workers)


@scene(virtual_time)
async def test_an_informer_lists_again_after_a_bug_and_lets_others_run_during_a_long_list() -> None:
    world = World()
    page = ObjectList([pod(str(number)) for number in range(1100)], "1")
    source = Mock(plural="pods", client=None, list=AsyncMock(side_effect=[KeyError, page]), pause=asyncio.sleep)
    informer = Informer(source, world.host)
    running = asyncio.create_task(informer.run())
    sizes = set()
    for _ in range(50):
        await asyncio.sleep(0)
        sizes.add((len(informer), informer.has_synced))
    assert sizes == {*((size, False) for size in range(0, 1100, SLICE_ITEMS)), (1100, True)}
    assert [call.kwargs["resource_version"] for call in source.list.call_args_list] == ["0", ""]
    await background.cancel_and_wait(running)
