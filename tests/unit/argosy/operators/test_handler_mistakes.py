"""Common mistakes in a handler are reported, and do not cost the rest of its status."""

import asyncio
from typing import Any

import pytest

from argosy import PermanentError, Reconciler
from argosy.objects import errors
from tests.e2e.operators.widgets import Widget
from tests.scene import scene, virtual_time
from tests.unit.argosy.operators.harness import World


@pytest.mark.parametrize("declared", [Widget, "pods"])
@pytest.mark.parametrize("failure", [None, RuntimeError, PermanentError])
@scene(virtual_time)
async def test_a_value_that_is_not_json_does_not_lose_the_other_fields(
    *, declared: Any, failure: type[Exception] | None, caplog: pytest.LogCaptureFixture
) -> None:
    class Careless(Reconciler):
        resource = declared

        async def reconcile(self, widget: Any) -> None:
            if isinstance(widget, dict):
                self.config.runs.append(widget["status"].get("text"))
                widget["status"].update(text="id", conditions=OSError())
            else:
                self.config.runs.append(widget.status.text)
                widget.status.text = "id"
                widget.status.conditions = OSError()
            if failure:
                raise failure("no")

    world = World()
    world.put("pods", {"metadata": {"name": "a", "namespace": "ns"}, "status": {"phase": "Pending"}})
    async with world.running(Careless):
        stored = world.widget if declared is Widget else world.one("pods", "ns/a")
        assert (world.runs.count(None), stored.get("status", {}).get("text")) == (1, "id")
        assert "OSError cannot be converted to JSON" in caplog.text
        assert (len(world.runs) > 5) == (failure is not PermanentError)


@pytest.mark.parametrize(("failures", "is_reported"), [(2, False), (100, True)])
@scene(virtual_time)
async def test_a_conflict_is_reported_only_if_it_persists(
    *, failures: int, is_reported: bool, caplog: pytest.LogCaptureFixture
) -> None:
    class Creating(Reconciler):
        resource = Widget

        async def reconcile(self, widget: Widget) -> None:
            self.config.runs.append("create")
            if len(self.config.runs) <= failures:
                raise errors.status_error(409, "AlreadyExists", "it already exists")

    caplog.set_level("WARNING")
    async with World().running(Creating):
        await asyncio.sleep(20)
        assert ("it already exists" in caplog.text) == is_reported
