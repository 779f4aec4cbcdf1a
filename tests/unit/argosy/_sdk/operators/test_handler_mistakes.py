"""Common mistakes in a handler are reported, and do not cost the rest of its status."""

import asyncio
import math
from typing import Any

import pytest
from pydantic import BaseModel

from argosy import CustomResource, Model, PermanentError, Reconciler
from argosy._kube.objects import errors
from argosy._sdk.operators import status
from tests.e2e.operators.widgets import Widget
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import World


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


class Training(Model):
    text: str = ""
    loss: Any = None
    best: float = math.inf


class PydanticTraining(BaseModel):
    text: str = ""
    loss: Any = None
    best: float = math.inf


@pytest.mark.parametrize("number", [math.nan, -math.inf])
@pytest.mark.parametrize("status_class", [dict, Training, PydanticTraining])
def test_a_number_that_is_not_finite_is_reported_unless_it_is_the_default(status_class: Any, number: float) -> None:
    class Run(CustomResource, group="example.com", version="v1"):
        status: Any

    given = status_class(text="id", loss={"steps": [0.5, number]})
    run = {"status": given} if status_class is dict else Run(status=given)
    problem = f"status.loss.steps[1] is {number}, which cannot be converted to JSON; use None or a string"
    assert status.salvage(run) == ({"text": "id", "loss": {"steps": [0.5, None]}}, [problem])


@pytest.mark.parametrize("value", [OSError(), b"\xff"])
def test_a_pydantic_status_loses_only_the_value_that_is_not_json(value: object) -> None:
    given = PydanticTraining(text="id", loss={"id": b"a", "all": [value, PydanticTraining(text="b", loss=value)]})
    saved, problems = status.salvage({"status": given})
    assert saved == {"text": "id", "loss": {"id": "a", "all": [None, {"text": "b", "loss": None}]}}
    assert ["cannot be converted to JSON" in each for each in problems] == [True, True]
