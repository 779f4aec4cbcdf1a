"""The order in which a replica starts and stops, on virtual time."""

import asyncio
from typing import Any

import pytest

from argosy import (
    Operator,
    OperatorOptions,
    Reconciler,
)
from argosy._kube.objects import errors
from argosy._sdk.operators import endpoints, threads
from argosy._sdk.operators.operator import declaration_of
from argosy._sdk.operators.runtime import Runtime
from tests.e2e.operators.widgets import Widget
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import WIDGET, World


class Replica:
    """An operator with one worker, whose reconciles take `work_s`, and `cleanup_s` more if they are cancelled."""

    def __init__(self, work_s: float, cleanup_s: float = 0) -> None:
        class Working(Reconciler):
            resource, workers = Widget, 1

            async def reconcile(self, widget: Widget) -> None:
                self.config.runs.append(widget.name)
                widget.status.text = "begun"
                try:
                    await asyncio.sleep(work_s)
                except asyncio.CancelledError:
                    self.config.runs.append("cancelled")
                    await threads.wait_uninterrupted(asyncio.ensure_future(asyncio.sleep(cleanup_s)))
                    raise
                widget.status.text = "done"

        self.world = World()
        self.world.put("widgets", {**WIDGET, "metadata": {"name": "b", "namespace": "ns"}})
        self.operator = Operator("op", [Working], config=self.world)

    async def start(self) -> World:
        world = self.world
        declared = declaration_of(self.operator)
        self.runtime = Runtime(
            declared, OperatorOptions(), await world.connect(), world.host, lambda: world.runs.append("abort")
        )
        assert self.runtime.unready_reason() == "waiting for the API server"
        self.task = asyncio.create_task(self.runtime.run())
        await asyncio.sleep(1)
        return world

    @property
    def holder(self) -> str:
        return self.world.one("leases", "default/op")["spec"]["holderIdentity"]


@pytest.fixture(autouse=True)
def without_sockets(monkeypatch: pytest.MonkeyPatch) -> None:
    class Idle:
        async def run(self) -> None:
            await asyncio.Event().wait()

    monkeypatch.setattr(endpoints, "server", lambda *_: Idle())


@pytest.mark.parametrize(
    ("work_s", "cleanup_s", "runs", "text"),
    [(22, 0, ["a"], "done"), (99, 0, ["a", "cancelled"], "begun"), (99, 3, ["a", "cancelled", "abort"], "begun")],
)
@scene(virtual_time)
async def test_shutdown_drains_and_saves_before_it_releases_the_lease(
    *, work_s: int, cleanup_s: int, runs: list[str], text: str
) -> None:
    replica = Replica(work_s, cleanup_s)
    world = await replica.start()
    assert replica.runtime.unready_reason() == ""
    replica.task.cancel()
    await asyncio.sleep(20)
    assert replica.holder and world.runs == ["a"]
    await asyncio.sleep(10)
    assert (world.runs, world.widget["status"]["text"], replica.holder) == (runs, text, "")
    assert replica.task.cancelled()


@scene(virtual_time)
async def test_shutdown_retries_a_status_write() -> None:
    replica = Replica(2)
    world = await replica.start()
    world.reject(errors.internal("away"))
    replica.task.cancel()
    await asyncio.sleep(10)
    world.reject(None)
    await asyncio.sleep(2)
    assert (world.runs, world.widget["status"]["text"], replica.holder) == (["a"], "done", "")


@scene(virtual_time)
async def test_a_second_cancellation_ends_the_drain() -> None:
    replica = Replica(99, 2)
    world = await replica.start()
    for _ in range(2):
        replica.task.cancel()
        await asyncio.sleep(3)
    assert (world.runs, replica.holder) == (["a", "cancelled", "abort"], "")


@pytest.mark.parametrize(("cleanup_s", "last"), [(2, "cancelled"), (9, "abort")])
@scene(virtual_time)
async def test_work_stops_before_a_lost_lease_expires(
    *, cleanup_s: int, last: str, caplog: pytest.LogCaptureFixture
) -> None:
    replica = Replica(99, cleanup_s)
    world = await replica.start()
    world.fail = lambda _verb, resource, _obj: errors.unavailable("away") if resource == "leases" else None
    await asyncio.sleep(13)
    assert world.runs[-1] == last
    await asyncio.sleep(60)
    assert "b" not in world.runs and "status" not in world.widget
    assert "stopped with an unsaved status" in caplog.text
    assert replica.runtime.unready_reason() == ""


@scene(virtual_time)
async def test_a_replica_that_was_replaced_fails() -> None:
    replica = Replica(99)
    world = await replica.start()
    world.change("leases", "default/op", {"spec": {"holderIdentity": "another"}})
    await asyncio.sleep(3)
    assert "another took over" in str(replica.task.exception())
    assert world.runs == ["a", "cancelled"] and "status" not in world.widget


@scene(virtual_time)
async def test_hooks_run_before_and_after_the_controllers() -> None:
    replica = Replica(2)
    runs = replica.world.runs

    @replica.operator.on_startup
    async def count(client: Any) -> None:
        runs.append(len((await Widget.resource(client).list()).items))

    replica.operator.on_shutdown(lambda: runs.append("last"))
    replica.operator.on_shutdown(lambda: 1 / 0)
    replica.operator.on_shutdown(lambda: runs.append("first"))
    await replica.start()
    replica.task.cancel()
    await asyncio.sleep(5)
    assert runs == [2, "a", "first", "last"]


@scene(virtual_time)
async def test_a_failed_startup_hook_ends_the_operator() -> None:
    replica = Replica(2)
    replica.operator.on_startup(lambda: 1 / 0)
    world = await replica.start()
    assert isinstance(replica.task.exception(), ZeroDivisionError) and world.all("leases") == []
