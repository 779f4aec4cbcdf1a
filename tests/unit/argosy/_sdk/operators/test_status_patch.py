"""The API server stores the status that a run produced, also where a merge patch alone would not."""

from datetime import UTC, datetime
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from argosy import CustomResource, Model
from argosy._sdk.operators import status, status_merge, status_patch
from argosy._sdk.operators.object_writer import ObjectWriter, UnsavedStatus
from argosy._sdk.operators.own_writes import Progress, progress_between
from argosy._sdk.operators.resource_types import resolve
from tests.unit.control_plane.apiserver.conftest import with_api as with_api

NAIVE = datetime(2026, 1, 2, 3, 4, 5)


class Step(Model):
    left: int | None = 3


class TaskStatus(Model):
    left: int | None = 3
    steps: dict[str, Step] = {}
    free: dict[str, Any] = {}
    at: datetime | None = None


class Task(CustomResource, group="status.test", version="v1"):
    status: TaskStatus | None = None


def test_a_status_is_stored_as_it_was_set(with_api) -> None:
    async def check(api) -> None:
        client = api.client()
        await client.customresourcedefinitions.create(Task.crd())
        await client.customresourcedefinitions.wait(Task.definition.name, condition="Established")
        tasks = Task.resource(client)

        async def read(_key: str = "") -> dict:
            return await tasks.get("a", namespace="default")

        async def save(base: dict, edited: Any) -> dict:
            cached = Mock(handle=tasks, type=resolve(Task), read=AsyncMock(side_effect=read))
            cached.informer.get.return_value = None
            writer = ObjectWriter(cached, Mock())
            writer.unsaved["default/a"] = UnsavedStatus(base, status.salvage(edited).fields, {})
            return (await writer.save_status("default/a"))["status"]

        base = await tasks.create({"metadata": {"name": "a"}}, namespace="default")
        await save(base, Task(status=TaskStatus(free={"on": 1, "list": [0], "gone": 1})))
        task = Task.from_dict(base := await read())
        task.status.left, task.status.steps, task.status.at = None, {"a": Step(left=None)}, NAIVE
        task.status.free = {"on": True, "list": [False], "gone": None}
        await tasks.patch("a", {"status": {"free": {"theirs": 1}}}, namespace="default", subresource="status")
        stored = await save(base, task)
        assert (stored["left"], stored["steps"]) == (None, {"a": {"left": None}})
        assert repr(sorted(stored["free"].items())) == "[('list', [False]), ('on', True), ('theirs', 1)]"
        assert datetime.fromisoformat(stored["at"]) == NAIVE.astimezone(UTC)

        later = NAIVE.replace(year=2027)
        stored = await save(await read(), {"status": {"at": later, "free": {"at": NAIVE}}})
        assert datetime.fromisoformat(stored["at"]) == later.astimezone(UTC)
        assert stored["free"] == {"at": NAIVE.isoformat()}

    with_api(check)


@pytest.mark.parametrize("stored", [{"left": None}, {"left": 5}])
def test_null_is_not_written_again_or_over_another_writers_value(stored: dict) -> None:
    assert not status_patch.create(stored, stored, {"left": None}, Task)


def test_null_is_not_stored_where_the_class_could_not_read_it() -> None:
    assert status_patch.create({"steps": {}}, {}, {"steps": None}, Task) == {"status": {"steps": None}}


def test_a_change_from_one_to_true_survives_a_merge() -> None:
    assert status_merge.merge({"a": 1}, {"a": True}, {"a": 1}).status["a"] is True
    assert status_merge.merge({"a": 1}, {"a": 2}, {"a": True}).conflicts == ["status.a"]
    assert progress_between({"a": 1}, {"a": True}) is Progress.STATE
