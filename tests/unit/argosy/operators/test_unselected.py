"""A reconciler adds and removes only its own finalizer, and never strands an object with it."""

import asyncio

import pytest

from argosy import (
    JsonObject,
    Reconciler,
    generation_changed,
    meta,
)
from tests.e2e.operators.widgets import Widget
from tests.scene import scene, virtual_time
from tests.unit.argosy.operators.harness import DELETED, World

OURS = "operators.test/ours"
CHOSEN = {"shard": "a"}


class Cleaning(Reconciler):
    resource, labels, finalizer = Widget, "shard=a", OURS
    former_finalizers = ("operators.test/old",)
    event_filter = generation_changed

    async def reconcile(self, widget: Widget) -> None:
        widget.status.text = "created"

    async def finalize(self, widget: Widget) -> None:
        self.config.runs.append(widget.name)
        widget.status.text = "cleaned"
        await asyncio.sleep(1)


@scene(virtual_time)
async def test_the_finalizers_of_others_stay_as_they_left_them() -> None:
    async with World(labels=CHOSEN, finalizers=["x/one", "x/two"]).running(Cleaning) as world:
        assert meta.finalizers(world.widget) == ["x/one", "x/two", OURS]
        world.change("widgets", "ns/a", {"metadata": DELETED})
        await asyncio.sleep(0.5)
        await world.edit(metadata={"finalizers": ["x/two", OURS]})
        assert (world.runs, meta.finalizers(world.widget)) == (["a"], ["x/two"])
        assert world.widget["status"]["text"] == "cleaned"


@scene(virtual_time)
async def test_a_finalizer_that_was_removed_is_restored_despite_the_filter() -> None:
    async with World(labels=CHOSEN).running(Cleaning) as world:
        await world.edit(metadata={"finalizers": []})
        assert meta.finalizers(world.widget) == [OURS]


@scene(virtual_time)
async def test_an_object_that_loses_its_label_is_finalized() -> None:
    class Slow(Cleaning):
        async def finalize(self, widget: Widget) -> float | None:
            await super().finalize(widget)
            widget.status.text = "cleaned" if len(self.config.runs) > 1 else "cleaning"
            return None if len(self.config.runs) > 1 else 1

    async with World(labels=CHOSEN).running(Slow) as world:
        await world.edit(metadata={"labels": None})
        assert (world.runs, world.widget["status"]["text"]) == (["a", "a"], "cleaned")
        assert not meta.finalizers(world.widget)


@scene(virtual_time)
async def test_an_object_that_moves_to_a_reconciler_with_the_same_finalizer_is_not_finalized() -> None:
    class Other(Cleaning):
        labels = "shard=b"

    async with World(labels=CHOSEN).running(Cleaning, Other) as world:
        await world.edit(metadata={"labels": {"shard": "b"}})
        assert world.runs == []
        await world.edit(metadata=DELETED)
        assert (world.runs, world.widget) == (["a"], None)


@pytest.mark.parametrize(
    ("manager", "more", "runs"), [("argosy", {}, ["a"]), ("shard-b", {}, []), ("restore", {"f:spec": {}}, ["a"])]
)
@scene(virtual_time)
async def test_an_object_that_never_matched_is_finalized_on_deletion_unless_it_is_anothers(
    *, manager: str, more: JsonObject, runs: list[str]
) -> None:
    entry = {"manager": manager, "fieldsV1": {"f:metadata": {"f:finalizers": {f'v:"{OURS}"': {}}}, **more}}
    async with World(finalizers=[OURS], managedFields=[entry]).running(Cleaning) as world:
        assert world.runs == []
        await world.edit(metadata=DELETED)
        assert (world.runs, world.widget is None) == (runs, bool(runs))


@scene(virtual_time)
async def test_an_invalid_object_gets_no_finalizer_and_can_be_deleted_with_one() -> None:
    world = World(labels=CHOSEN)
    await world.edit(spec={"copies": "many"})
    async with world.running(Cleaning):
        assert not meta.finalizers(world.widget)
        await world.edit(metadata={"finalizers": [OURS], **DELETED})
        assert (world.runs, world.widget) == (["a"], None)


@pytest.mark.parametrize("state", [{}, DELETED])
@scene(virtual_time)
async def test_a_former_finalizer_is_replaced_or_dropped(*, state: JsonObject) -> None:
    class Without(Cleaning):
        finalizer, finalize = "", Reconciler.finalize

    metadata = {"labels": CHOSEN, "finalizers": ["x/one", "operators.test/old"], **state}
    async with World(**metadata).running(Cleaning) as world:
        assert (world.runs, meta.finalizers(world.widget)) == ((["a"], ["x/one"]) if state else ([], ["x/one", OURS]))
    async with World(**metadata).running(Without) as world:
        assert meta.finalizers(world.widget) == ["x/one"]
