"""A reconciler stays correct when its caches miss or lag behind changes."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

from argosy import Context, Reconciler, run_controllers
from argosy.host import SeededRng
from argosy.operators.caches import OperatorInformers
from argosy.operators.reconcile_loop import all_watches, controller_for
from argosy.operators.resource_types import resolve
from argosy.simulation.core import virtual
from argosy.wire.memory import MemoryNetwork
from tests.e2e.operators.widgets import Widget, WidgetSpec, config_map
from tests.memory_api import MemoryApi
from tests.scene import scene, virtual_time

WIDGET = Widget(metadata={"name": "a", "namespace": "ns"}, spec=WidgetSpec()).to_dict()


class StallingApi(MemoryApi):
    """Holds back all watch events while `flowing` is cleared."""

    flowing: asyncio.Event

    async def _watch(self, requests, call):
        async for message in super()._watch(requests, call):
            await self.flowing.wait()
            yield message


@contextlib.asynccontextmanager
async def running(reconciler: type[Reconciler]) -> AsyncIterator[StallingApi]:
    host = virtual.virtual_host(asyncio.get_running_loop(), 1)
    api = StallingApi(host)
    api.flowing = asyncio.Event()
    api.flowing.set()
    api.put("widgets", WIDGET)
    context = Context(api, host, await api.client(MemoryNetwork(SeededRng(1)).host("operator")))
    types = {
        (each.name.group, each.name.plural): each for each in (resolve(w.resource) for w in all_watches(reconciler))
    }
    context.informers = OperatorInformers(context.client, host, (), types)
    task = asyncio.create_task(run_controllers(context, [controller_for(reconciler, "op")]))
    await asyncio.sleep(5)
    yield api
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


@scene(virtual_time)
async def test_everything_is_reconciled_after_a_relist_that_shows_no_change() -> None:
    runs = []

    class Counting(Reconciler):
        resource, owns = Widget, ("configmaps",)

        async def reconcile(self, widget: Widget) -> None:
            runs.append(widget.name)

    async with running(Counting) as api:
        runs.clear()
        api.break_watches()
        api.put("configmaps", config_map("a", "ns"))
        api.remove("configmaps", "ns/a")
        api.compact()
        await asyncio.sleep(5)
    assert runs == ["a"]


@scene(virtual_time)
async def test_a_reconciler_sees_its_own_writes_while_the_watch_is_stalled() -> None:
    class Appending(Reconciler):
        resource = Widget

        async def reconcile(self, widget: Widget) -> float | None:
            self.config.flowing.clear()
            widget.status.text = (widget.status.text or "") + "x"
            return 0.1 if len(widget.status.text) < 3 else None

    async with running(Appending) as api:
        assert (api.one("widgets", "ns/a")["status"]["text"], api.outdated) == ("xxx", [])


@scene(virtual_time)
async def test_a_stale_cache_does_not_finalize_an_object_that_was_recreated() -> None:
    finalized = []

    class Waiting(Reconciler):
        resource, finalizer = Widget, "operators.test/cleanup"

        async def reconcile(self, widget: Widget) -> None: ...

        async def finalize(self, widget: Widget) -> float:
            finalized.append(widget.metadata["uid"])
            return 1.0

    async with running(Waiting) as api:
        api.change("widgets", "ns/a", {"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}})
        await asyncio.sleep(2.5)
        assert finalized
        api.flowing.clear()
        api.remove("widgets", "ns/a")
        api.put("widgets", WIDGET)
        finalized.clear()
        await asyncio.sleep(10)
    assert finalized == []
