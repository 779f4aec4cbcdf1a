"""What makes a reconciler run again, and what does not."""

import asyncio
from typing import Any

import pytest

from argosy import (
    JsonObject,
    PermanentError,
    Reconciler,
    Watch,
    generation_changed,
    meta,
)
from argosy._kube.objects import errors
from argosy._sdk.operators.own_writes import Progress, progress_between
from tests.e2e.operators.widgets import Widget, config_map
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import World


class Recording(Reconciler):
    resource = Widget
    event_filter = generation_changed

    async def reconcile(self, widget: Widget) -> None:
        self.config.runs.append(self.config.host.clock.monotonic())


@pytest.mark.parametrize(
    ("kind", "outcome", "runs"),
    [
        ("time", 300, 2),
        ("time", None, 5),
        ("count", 300, 21),
        ("count", RuntimeError(), 15),
        ("count", asyncio.CancelledError(), 15),
        ("count", PermanentError(), 21),
        ("count", errors.status_error(403, "", "", {"causes": [{"reason": "NamespaceTerminating"}]}), 15),
        ("count", True, 15),
        ("count", float("nan"), 15),
        ("history", 300, 21),
        ("phase", 300, 7),
        ("phase", None, 7),
        ("batch", None, 51),
    ],
)
@scene(virtual_time)
async def test_own_status_writes_advance_phases_but_do_not_spin(*, kind: str, outcome: Any, runs: int) -> None:
    class Writing(Reconciler):
        resource = Widget

        async def reconcile(self, widget: Widget) -> Any:
            self.config.runs.append(None)
            count = len(self.config.runs)
            widget.status.text = {
                "time": f"at 2026-01-01T00:00:00.{count}Z",
                "count": str(count),
                "history": "x" * count,
                "phase": f"step-{min(count, 6)}",
                "batch": str(min(count, 50)),
            }[kind]
            if isinstance(outcome, BaseException):
                raise outcome
            return outcome

    async with World().running(Writing) as world:
        await asyncio.sleep(100)
        assert len(world.runs) == runs
    assert kind != "count" or world.widget["status"]["text"] == str(runs)


@pytest.mark.parametrize(
    ("old", "new", "progress"),
    [
        (1798416000.25, 1798416001.5, Progress.TIMES),
        (1798416000000, 1798416000001, Progress.TIMES),
        ("took 0.5 s", "took 12 s", Progress.STATE),
        ("deadbeef-01", "0badcafe-02", Progress.STATE),
        (1, 2, Progress.STATE),
        ("14.0", "15.0", Progress.STATE),
        ("Stage1", "Stage2", Progress.STATE),
        (False, True, Progress.STATE),
    ],
)
def test_status_changes_are_classified(old: Any, new: Any, progress: Progress) -> None:
    assert progress_between({"x": old}, {"x": new}) is progress


@scene(virtual_time)
async def test_a_filter_ignores_updates_unless_it_fails() -> None:
    class Broken(Recording):
        event_filter = staticmethod(lambda _old, _new: 1 / 0)

    async with World().running(Recording) as world:
        await world.edit(metadata={"labels": {"a": "b"}})
        assert len(world.runs) == 1
        await world.edit(spec={"copies": 2})
        await world.edit(spec={"copies": "invalid"})
        await world.edit(spec={"copies": 3})
        assert len(world.runs) == 3
    async with World().running(Broken) as world:
        world.runs.clear()
        await world.edit(metadata={"labels": {"a": "b"}})
        assert len(world.runs) == 1
    assert generation_changed(config_map("a"), config_map("a"))


def differs(old: JsonObject, new: JsonObject) -> bool:
    return old["data"] != new["data"]


@pytest.mark.parametrize(
    "declaration",
    [
        {"owns": (Watch("configmaps", event_filter=differs),)},
        {"watches": (Watch("configmaps", event_filter=differs, references=lambda _widget: "c"),)},
        {"watches": (Watch("configmaps", event_filter=differs, references=lambda _widget: [None, "ns/c"]),)},
        {"watches": (Watch("configmaps", event_filter=differs, keys=lambda _self, _obj: ["ns/a"]),)},
    ],
)
@scene(virtual_time)
async def test_the_filter_of_a_watch_applies_only_to_updates(*, declaration: dict) -> None:
    async with World().running(type("Watching", (Recording,), declaration)) as world:
        child = config_map("c", "ns")
        child["metadata"]["ownerReferences"] = [meta.owner_reference(world.widget)]
        for step, runs in (
            (lambda: world.put("configmaps", child), 2),
            (lambda: world.change("configmaps", "ns/c", {"metadata": {"labels": {"a": "b"}}}), 2),
            (lambda: world.change("configmaps", "ns/c", {"data": {"a": "b"}}), 3),
            (lambda: world.remove("configmaps", "ns/c"), 4),
        ):
            step()
            await asyncio.sleep(1)
            assert len(world.runs) == runs


@scene(virtual_time)
async def test_objects_are_resynced_periodically() -> None:
    class Resyncing(Recording):
        resync_period_s = 100

    async with World().running(Resyncing) as world:
        await asyncio.sleep(200)
        first, second, third = world.runs
        assert 90 <= second - first <= 100 and 90 <= third - second <= 100


@scene(virtual_time)
async def test_a_run_that_times_out_is_saved_reported_and_retried() -> None:
    class Hanging(Recording):
        reconcile_timeout_s = 3

        async def reconcile(self, widget: Widget) -> None:
            self.config.runs.append(widget.status.text)
            widget.status.text = "begun"
            await asyncio.Event().wait()

    async with World().running(Hanging) as world:
        assert world.runs == [None, "begun"]
    assert world.all("events")[0]["message"] == "reconcile did not finish within 3 seconds"
