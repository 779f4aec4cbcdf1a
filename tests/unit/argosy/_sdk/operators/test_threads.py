"""User code in real threads: where it runs, and that nothing goes on before it has ended."""

import asyncio
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from argosy import ApiError, Operator, OperatorOptions, Reconciler, SyncClient
from argosy._base.tasks import background
from argosy._sdk.operators import threads, user_code, watchdog
from argosy._sdk.operators.operator import declaration_of
from argosy._sdk.operators.runtime import Runtime
from argosy._sdk.operators.threads import wait_until
from argosy._sdk.operators.user_code import UserCode
from tests.e2e.operators.widgets import Widget
from tests.support.scene import real_time, scene
from tests.unit.argosy._sdk.operators.harness import World

LIMIT_S = 60


@pytest.mark.parametrize("is_default", [True, False])
@scene(real_time, LIMIT_S)
async def test_a_cancelled_job_is_tracked_until_it_ends_unless_it_never_started(*, is_default: bool) -> None:
    loop, jobs, pool = asyncio.get_running_loop(), threads.Jobs(), ThreadPoolExecutor(1)
    loop.set_default_executor(pool)
    started, released = [], threading.Event()

    def work(name: str) -> None:
        started.append(name)
        released.wait(LIMIT_S)

    with jobs.tracking():
        waiters = [loop.run_in_executor(None if is_default else pool, work, name) for name in "ab"]
    untracked = loop.run_in_executor(None, len, "abc")
    await wait_until(lambda: started)
    await background.cancel_and_wait(*waiters)
    await wait_until(lambda: len(jobs.unfinished) == 1)
    released.set()
    await jobs.wait()
    assert (await untracked, started, jobs.unfinished) == (3, ["a"], set())


@pytest.mark.parametrize("interruption", ["timeout", "shutdown"])
@scene(real_time, LIMIT_S)
async def test_an_interrupted_thread_is_awaited_and_its_status_saved(
    *, interruption: str, caplog: pytest.LogCaptureFixture
) -> None:
    released = threading.Event()

    class Slow(Reconciler):
        resource = Widget
        reconcile_timeout_s = 0.1 if interruption == "timeout" else None

        def reconcile(self, widget: Widget) -> None:
            if not widget.status.text:
                world.runs.append(type(self.client))
                with contextlib.suppress(ApiError):  # The cache is closed when the controller stops.
                    while not released.wait(0.01):
                        self.get(Widget, "a", "ns")
                widget.status.text = "late"

    world = World()
    declared = declaration_of(Operator("op", [Slow]))
    runtime = Runtime(declared, OperatorOptions(leader_elect=False), await world.connect(), world.host)
    task = asyncio.create_task(runtime.campaign())
    try:
        await wait_until(lambda: world.runs)
        if interruption == "timeout":
            await wait_until(lambda: "waiting for its thread" in caplog.text)
            released.set()
            await wait_until(lambda: world.widget.get("status", {}).get("text"))
        runtime.begin_stopping()
        await background.cancel_and_wait(task)
    finally:
        released.set()
    assert (world.runs, world.widget["status"]["text"]) == ([SyncClient], "late")


@scene(real_time, LIMIT_S)
async def test_a_plain_function_gets_a_thread_and_a_sync_client() -> None:
    with UserCode(await World().connect()).bound():
        assert await user_code.call(threading.get_ident) != threading.get_ident()
        assert await user_code.call(lambda: asyncio.sleep(0, "awaited")) == "awaited"
        client = await user_code.call(user_code.current_client)
        assert isinstance(client, SyncClient) and client is await user_code.call(user_code.current_client)
        with pytest.raises(RuntimeError, match="StopIteration"):
            await user_code.call(next, iter(()))
    assert client.is_closed()
    with pytest.raises(RuntimeError, match="there is no client"):
        await user_code.call(user_code.current_client)


@pytest.mark.parametrize("is_blocked", [False, True])
@scene(real_time, LIMIT_S)
async def test_an_async_function_runs_at_home_unless_that_is_blocked(
    *, is_blocked: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(user_code, "BLOCKED_S", 0.01 if is_blocked else LIMIT_S)
    home = UserCode(await World().connect())
    clients = []

    async def record() -> None:
        clients.append(user_code.current_client())

    async def call() -> None:
        await UserCode(service.client, home=home).call(record)

    async with threads.service_loop(home.client) as service:
        if is_blocked:
            asyncio.run_coroutine_threadsafe(call(), service.loop).result(LIMIT_S)
        else:
            await service.run(call)
    assert clients == [service.client if is_blocked else home.client]
    assert service.client.is_closed() and service.loop.is_closed()


@scene(real_time, LIMIT_S)
async def test_cancelling_work_in_another_loop_waits_for_its_cleanup() -> None:
    steps = []

    async def work() -> None:
        try:
            steps.append("started")
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0.05)
            steps.append("cleaned up")

    async with threads.service_loop(await World().connect()) as service:
        task = asyncio.create_task(service.run(work))
        await wait_until(lambda: steps)
        await background.cancel_and_wait(task)
        assert steps == ["started", "cleaned up"]


@scene(real_time, LIMIT_S)
async def test_a_loop_is_unhealthy_only_while_it_stays_blocked(*, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("PING_S", "WARN_BLOCKED_S", "MAX_BLOCKED_S"):
        monkeypatch.setattr(watchdog, name, 0.03)
    world = World()
    watching = watchdog.Watchdog(world.host.clock, str, print)
    async with threads.service_loop(await world.connect()) as service:
        pinging = asyncio.create_task(service.run(watching.ping))
        await asyncio.sleep(0)
        asyncio.run_coroutine_threadsafe(wait_until(watching.unhealthy_reason), service.loop).result(LIMIT_S)
        await wait_until(lambda: not watching.unhealthy_reason())
        await background.cancel_and_wait(pinging)
