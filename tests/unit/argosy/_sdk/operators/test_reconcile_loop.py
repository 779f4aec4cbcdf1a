"""A reconciler stays correct when its caches miss or lag behind changes."""

import asyncio

import pytest

from argosy import (
    Reconciler,
)
from argosy._kube.objects import errors
from tests.e2e.operators.widgets import Widget, config_map
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import WIDGET, World


@scene(virtual_time)
async def test_everything_is_reconciled_after_a_relist_that_shows_no_change() -> None:
    runs = []

    class Counting(Reconciler):
        resource, owns = Widget, ("configmaps",)

        async def reconcile(self, widget: Widget) -> None:
            runs.append(widget.name)

    async with World().running(Counting) as api:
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

    async with World().running(Appending) as api:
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

    async with World().running(Waiting) as api:
        api.change("widgets", "ns/a", {"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}})
        await asyncio.sleep(2.5)
        assert finalized
        api.flowing.clear()
        api.remove("widgets", "ns/a")
        api.put("widgets", WIDGET)
        finalized.clear()
        await asyncio.sleep(10)
    assert finalized == []


@pytest.mark.parametrize("meanwhile", ["nothing", "replaced", "deleted", "conflict", "forbidden"])
@scene(virtual_time)
async def test_delete_removes_only_the_object_that_it_was_given(*, meanwhile: str) -> None:
    class Deleting(Reconciler):
        resource, owns = Widget, ("configmaps",)

        async def reconcile(self, widget: Widget) -> None:
            await self.delete(old)
            self.config.runs.append("returned")

    world = World()
    old = world.put("configmaps", config_map("c", "ns"))
    error = {"conflict": errors.conflict("", "configmaps", "c"), "forbidden": errors.status_error(403, "", "")}.get(
        meanwhile
    )
    world.fail = lambda *_: error
    if meanwhile in ("replaced", "deleted"):
        world.remove("configmaps", "ns/c")
    if meanwhile == "replaced":
        world.put("configmaps", config_map("c", "ns"))
    async with world.running(Deleting):
        assert bool(world.runs) == (error is None)
        assert (world.one("configmaps", "ns/c") is None) == (meanwhile in ("nothing", "deleted"))


@scene(virtual_time)
async def test_an_invalid_object_does_not_fail_those_that_list_it() -> None:
    class Listing(Reconciler):
        resource = Widget

        def reconcile(self, widget: Widget) -> None:
            self.config.runs.append([each.name for each in self.list(Widget, "ns")])

    world = World()
    world.put("widgets", {**WIDGET, "metadata": {"name": "b", "namespace": "ns"}, "spec": {"copies": "many"}})
    async with world.running(Listing):
        assert world.runs[0] == ["a", "b"]
        assert "does not match its class" in world.all("events")[0]["message"]
