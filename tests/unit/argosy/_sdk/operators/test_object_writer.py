"""A status that a run produced is saved, and what others wrote survives."""

import asyncio
from typing import Any

import pytest

from argosy import (
    JsonObject,
    Reconciler,
    meta,
)
from argosy._kube.objects import errors
from argosy._sdk.operators import status_merge
from tests.e2e.operators.widgets import Widget
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import DELETED, WIDGET, World

THEIRS = {
    "type": "Audited",
    "status": "True",
    "reason": "Yes",
    "message": "",
    "lastTransitionTime": "2020-01-01T00:00:00Z",
    "auditor": "x",
}


class Ordering(Reconciler):
    resource, finalizer = Widget, "operators.test/order"

    async def reconcile(self, widget: Widget) -> None:
        if not widget.status.text:
            self.config.runs.append("order")
            await asyncio.sleep(7)
            widget.status.text = f"id-{len(self.config.runs)}"
            self.set_condition(widget, "Ready", True, "Ordered")

    async def finalize(self, widget: Widget) -> None:
        self.config.runs.append(f"cancel {widget.status.text}")


@pytest.mark.parametrize(
    "change", [{"metadata": {"labels": {"a": "b"}}}, {"spec": {"copies": 2}}, {"status": {"x": 1}}]
)
@scene(virtual_time)
async def test_the_status_is_saved_despite_another_change(*, change: JsonObject) -> None:
    async with World().running(Ordering) as world:
        await world.edit(**change)
        assert (world.runs, world.widget["status"]["text"]) == (["order"], "id-1")
        assert world.widget["status"]["observedGeneration"] == meta.generation(world.widget)
        assert all(fields.items() <= world.widget[part].items() for part, fields in change.items())


@scene(virtual_time)
async def test_conditions_that_others_add_meanwhile_survive() -> None:
    async with World().running(Ordering) as world:
        await world.edit(status={"conditions": [THEIRS]})
        theirs, ours = world.widget["status"]["conditions"]
        assert (theirs, ours["type"]) == (THEIRS, "Ready")


@scene(virtual_time)
async def test_a_field_that_both_changed_is_kept_and_reported(*, caplog: pytest.LogCaptureFixture) -> None:
    async with World().running(Ordering) as world:
        await world.edit(status={"text": "theirs"})
        assert world.widget["status"]["text"] == "theirs"
        assert "fields=status.text" in caplog.text


@scene(virtual_time)
async def test_the_status_is_not_written_to_a_successor() -> None:
    async with World().running(Ordering) as world:
        world.remove("widgets", "ns/a")
        world.put("widgets", WIDGET)
        await asyncio.sleep(20)
        assert world.widget["status"]["text"] == "id-2"


@pytest.mark.parametrize("code", [403, 404, 409, 429, 500])
@scene(virtual_time)
async def test_a_failed_write_is_logged_and_retried_without_ordering_again(
    *, code: int, caplog: pytest.LogCaptureFixture
) -> None:
    async with World().running(Ordering) as world:
        world.reject(errors.status_error(code, "Conflict" * (code == 409), "not now"))
        await asyncio.sleep(100)
        assert "not now" in caplog.text
        assert ("has the status subresource" in caplog.text) == (code == 404)
        world.reject(None)
        await asyncio.sleep(61)
        assert (world.runs, world.widget["status"]["text"]) == (["order"], "id-1")


@scene(virtual_time)
async def test_the_next_phase_waits_until_the_last_is_saved_or_the_spec_changes() -> None:
    class Phases(Reconciler):
        resource = Widget

        async def reconcile(self, widget: Widget) -> None:
            self.config.runs.append(widget.status.text)
            widget.status.text = "next"

    world = World()
    world.reject(errors.internal("away"))
    async with world.running(Phases):
        assert world.runs == [None]
        await world.edit(spec={"copies": 2})
        assert world.runs == [None, "next"]


@scene(virtual_time)
async def test_finalize_sees_a_status_that_could_not_be_saved() -> None:
    async with World().running(Ordering) as world:
        world.reject(errors.internal("never"), when=meta.status)
        await world.edit(metadata=DELETED)
        assert (world.runs, world.widget) == (["order", "cancel id-1"], None)


@scene(virtual_time)
async def test_the_valid_fields_of_an_invalid_status_are_saved() -> None:
    async with World().running(Ordering) as world:
        invalid = errors.status_error(422, "Invalid", "no", {"causes": [{"field": "status.conditions[0].reason"}]})
        world.reject(invalid, when=lambda obj: meta.status(obj).get("conditions"))
        await asyncio.sleep(20)
        assert (world.runs, world.widget["status"]["text"]) == (["order"], "id-1")


@scene(virtual_time)
async def test_an_unsaved_status_outlasts_the_loss_of_the_lease() -> None:
    async with World().running(Ordering, leader_elect=True) as world:
        world.fail = lambda *_: errors.unavailable("away")
        await asyncio.sleep(60)
        world.reject(None)
        await asyncio.sleep(20)
        assert (world.runs, world.widget["status"]["text"]) == (["order"], "id-1")


@pytest.mark.parametrize(
    ("base", "ours", "theirs", "merged", "conflicts"),
    [
        (1, 2, 1, 2, []),
        (1, 1, 3, 3, []),
        (1, 2, 2, 2, []),
        (1, 2, 3, 3, ["status.x"]),
        ({"a": 1}, {}, {"a": 1, "b": 2}, {"b": 2}, []),
        (None, {"a": 1}, {"b": 2}, {"a": 1, "b": 2}, []),
        ([1], [1, 2, 3], [1, 3], [1, 3, 2], []),
        ([1], [2], [3], [3], ["status.x"]),
        ([1], [1, 2], "other", "other", ["status.x"]),
        ([{"name": "a"}], [], [{"name": "a"}, {"name": "b"}], [{"name": "b"}], []),
        ([{"id": "a"}], [], [{"id": "a"}] * 2, [{"id": "a"}] * 2, ["status.x"]),
    ],
)
def test_three_way_merge(base: Any, ours: Any, theirs: Any, merged: Any, conflicts: list[str]) -> None:
    assert status_merge.merge({"x": base}, {"x": ours}, {"x": theirs}) == ({"x": merged}, conflicts)


def test_defaults_fill_only_gaps() -> None:
    assert status_merge.with_defaults({"a": {"b": 1}, "d": {}}, {"a": {"b": 0, "c": 0}}) == {
        "a": {"b": 1, "c": 0},
        "d": {},
    }
