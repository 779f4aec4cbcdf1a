"""A reconciler adds and removes only its own finalizer, and never strands an object with it."""

import asyncio
import contextlib

import pytest

from argosy import (
    JsonObject,
    PermanentError,
    Reconciler,
    generation_changed,
    meta,
)
from argosy._kube.objects import errors
from argosy._sdk.controllers.controller import ResourceName
from tests.e2e.operators.widgets import Widget
from tests.support import memory_api
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import DELETED, World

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


class DiscoveredWorld(World):
    """Lists Widgets in discovery, which a reconciler needs if it names them without their class."""

    def _discovery(self, _body: bytes) -> bytes:
        widgets = {
            "resource": "widgets",
            "responseKind": {"kind": "Widget"},
            "scope": "Namespaced",
            "verbs": ["list"],
        }
        versions = [{"version": Widget.definition.version, "resources": [widgets]}]
        group = {"metadata": {"name": Widget.definition.group}, "versions": versions}
        return memory_api._answer({"kind": "APIGroupDiscoveryList", "items": [group]})


def shard(label: str) -> type[Reconciler]:
    async def finalize(self: Reconciler, _widget: Widget) -> None:
        self.config.runs.append(label)
        await asyncio.sleep(1)

    return type(f"Shard{label}", (Cleaning,), {"labels": f"shard={label}", "finalize": finalize})


def by_text(text: str) -> type[Reconciler]:
    class ByText(Reconciler):
        resource = ResourceName(Widget.definition.group, Widget.definition.version, "widgets", f"spec.text={text}")
        finalizer = OURS

        async def reconcile(self, _widget: JsonObject) -> None:
            pass

        async def finalize(self, widget: JsonObject) -> None:
            self.config.runs.append(meta.name(widget))

    return ByText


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
async def test_on_request_an_object_that_loses_its_label_is_finalized() -> None:
    class Slow(Cleaning):
        finalize_unselected = True

        async def finalize(self, widget: Widget) -> float | None:
            await super().finalize(widget)
            widget.status.text = "cleaned" if len(self.config.runs) > 1 else "cleaning"
            return None if len(self.config.runs) > 1 else 1

    async with World(labels=CHOSEN).running(Slow) as world:
        await world.edit(metadata={"labels": None})
        assert (world.runs, world.widget["status"]["text"]) == (["a", "a"], "cleaned")
        assert not meta.finalizers(world.widget)
        assert not meta.annotations(world.widget)


@pytest.mark.parametrize("stopped", ["never", "between", "for the label", "for the deletion", "for both"])
@pytest.mark.parametrize(
    ("reconciler", "leaving"), [(Cleaning, {"metadata": {"labels": None}}), (by_text("a"), {"spec": {"text": "b"}})]
)
@scene(virtual_time)
async def test_an_object_that_leaves_the_selector_is_finalized_only_when_it_is_deleted(
    *, reconciler: type[Reconciler], leaving: JsonObject, stopped: str
) -> None:
    world = DiscoveredWorld(labels=CHOSEN)
    await world.edit(spec={"text": "a"})
    steps = {
        "never": "start leave delete",
        "between": "start leave stop start delete",
        "for the label": "start stop leave start delete",
        "for the deletion": "start leave stop delete start",
        "for both": "start stop leave delete start",
    }
    async with contextlib.AsyncExitStack() as operator:
        for step in steps[stopped].split():
            assert world.runs == []
            if step == "start":
                await operator.enter_async_context(world.running(reconciler))
            elif step == "stop":
                await operator.aclose()
            else:
                await world.edit(**(leaving if step == "leave" else {"metadata": DELETED}))
    assert (world.runs, world.widget) == (["a"], None)


@scene(virtual_time)
async def test_an_object_that_returns_to_the_selector_is_finalized_once() -> None:
    async with World(labels=CHOSEN).running(Cleaning) as world:
        await world.edit(metadata={"labels": None})
        await world.edit(metadata={"labels": CHOSEN})
        assert (world.runs, world.widget["status"]["text"]) == ([], "created")
        await world.edit(metadata=DELETED)
        assert (world.runs, world.widget) == (["a"], None)


@pytest.mark.parametrize(("error", "runs"), [(RuntimeError(), 15), (PermanentError(), 21)])
@scene(virtual_time)
async def test_status_writes_do_not_make_finalize_spin_outside_the_selector(*, error: Exception, runs: int) -> None:
    class Failing(Cleaning):
        async def finalize(self, widget: Widget) -> None:
            self.config.runs.append(widget.name)
            widget.status.text = "x" * len(self.config.runs)
            raise error

    async with World(labels=CHOSEN).running(Failing) as world:
        await world.edit(metadata={"labels": None})
        await world.edit(metadata=DELETED)
        await asyncio.sleep(100)
        assert len(world.runs) == runs


@pytest.mark.parametrize("identity", [{"name": "other"}, {"namespace": "other"}])
@pytest.mark.parametrize("path", ["a", "a -", "a b", "a b -", "a b a -", "a - b"])
@scene(virtual_time)
async def test_of_shards_that_share_a_finalizer_the_last_to_select_an_object_finalizes_it(
    *, identity: dict[str, str], path: str
) -> None:
    world = World()
    async with world.running(shard("a")), world.running(shard("b"), **identity):
        for label in path.split():
            await world.edit(metadata={"labels": None if label == "-" else {"shard": label}})
        assert world.runs == []
        await world.edit(metadata=DELETED)
        assert (world.runs, world.widget) == ([path.rstrip(" -")[-1]], None)


@scene(virtual_time)
async def test_of_two_reconcilers_only_one_finalizes_an_object_that_neither_selects() -> None:
    async with World(labels=CHOSEN).running(shard("a"), shard("b")) as world:
        await world.edit(metadata={"labels": None})
        await world.edit(metadata=DELETED)
        assert (world.runs, world.widget) == (["a"], None)


@pytest.mark.parametrize("is_recorded", [True, False])
@scene(virtual_time)
async def test_a_shard_leaves_the_objects_of_another_field_selector_alone(*, is_recorded: bool) -> None:
    world = DiscoveredWorld(finalizers=[OURS])
    await world.edit(spec={"text": "b"})
    if is_recorded:
        async with world.running(by_text("b")):
            pass
    async with world.running(by_text("a")):
        await world.edit(metadata=DELETED)
        assert (world.runs, meta.finalizers(world.widget)) == ([], [OURS])
    async with world.running(by_text("b")):
        assert (world.runs, world.widget) == (["a"], None)


@scene(virtual_time)
async def test_a_version_with_a_narrower_selector_and_a_new_finalizer_finalizes_what_it_lost() -> None:
    class Narrower(Cleaning):
        labels, finalizer, former_finalizers = "shard=a,tier=gold", "operators.test/new", (OURS,)

    async with World(labels=CHOSEN).running(Cleaning) as world:
        pass
    async with world.running(Narrower):
        assert world.runs == []
        await world.edit(metadata=DELETED)
        assert (world.runs, world.widget) == (["a"], None)


@scene(virtual_time)
async def test_shards_whose_selectors_overlap_stop_writing() -> None:
    world = World(labels=CHOSEN)
    async with world.running(Cleaning), world.running(Cleaning, name="other"):
        world.calls.clear()
        await world.edit(spec={"copies": 2})
        assert ("patch", "widgets", "ns/a", "") not in world.calls


@scene(virtual_time)
async def test_an_object_is_reconciled_and_finalized_if_admission_forbids_the_annotation() -> None:
    world = World(labels=CHOSEN)
    world.reject(errors.status_error(403, "Forbidden", "no annotations"), meta.annotations)
    async with world.running(Cleaning):
        assert (meta.finalizers(world.widget), world.widget["status"]["text"]) == ([OURS], "created")
        await world.edit(metadata={"labels": None, **DELETED})
        assert (world.runs, world.widget) == (["a"], None)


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
