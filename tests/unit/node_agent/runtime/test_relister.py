"""Tests that runtime changes are noticed promptly, in whatever order events and lists arrive."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable

from argosy.node_agent.runtime.interface import Container, Sandbox, State
from argosy.node_agent.runtime.relister import Relister
from tests.scene import scene
from tests.sim import virtual


class Scripted:
    """A fake runtime whose lists and events the test controls."""

    def __init__(self) -> None:
        self.state: State | None = None
        self.told: asyncio.Queue[str] = asyncio.Queue()
        self.while_listing: list[str] = []
        """Events that come after the list was made and before it arrives."""

    async def list_sandboxes(self) -> list[Sandbox]:
        return []

    async def list_containers(self) -> list[Container]:
        found = self.found()
        for id_ in self.while_listing:
            self.told.put_nowait(id_)
            await asyncio.sleep(0.001)
        self.while_listing = []
        return found

    def found(self) -> list[Container]:
        return [] if self.state is None else [Container("c", "s", "main", "uid", 0, self.state, 0.0)]

    async def events(self) -> AsyncIterator[str]:
        while True:
            yield await self.told.get()


def run(body: Callable[[Scripted, Relister, list[State | None]], Awaitable[None]]) -> None:
    """Run a test with a relister, and pass it a list of the container's state at each notification."""

    async def main() -> None:
        runtime, seen = Scripted(), []
        host = virtual.virtual_host(asyncio.get_running_loop(), 1)
        relister = Relister(runtime, host, 600.0, lambda _uid: seen.append(runtime.state))  # type: ignore[arg-type]
        task = asyncio.get_running_loop().create_task(relister.run())
        await asyncio.sleep(1.5)
        await body(runtime, relister, seen)
        task.cancel()

    virtual.run(main())


@scene(run)
async def test_a_container_that_ends_as_soon_as_it_starts_is_noticed_to_have_ended(
    runtime: Scripted, relister: Relister, seen: list[State | None]
) -> None:
    # Start and exit arrive together; the first list still shows it running.
    runtime.state = State.RUNNING
    runtime.told.put_nowait("c")
    runtime.told.put_nowait("c")
    await asyncio.sleep(0.02)
    assert seen == [State.RUNNING]
    runtime.state = State.EXITED
    await asyncio.sleep(2.0)
    assert seen == [State.RUNNING, State.EXITED]


@scene(run)
async def test_exit_event_during_a_relist_is_not_lost(
    runtime: Scripted, relister: Relister, seen: list[State | None]
) -> None:
    runtime.state = State.RUNNING
    runtime.while_listing = ["c"]
    runtime.told.put_nowait("c")
    await asyncio.sleep(0.02)
    assert seen == [State.RUNNING]
    runtime.state = State.EXITED
    await asyncio.sleep(2.0)
    assert seen == [State.RUNNING, State.EXITED]
    # Nothing is awaited for ever.
    runtime.told.put_nowait("never")
    await asyncio.sleep(5.0)
    assert not relister._awaited


@scene(run)
async def test_start_event_is_reported_once_the_container_runs(
    runtime: Scripted, relister: Relister, seen: list[State | None]
) -> None:
    runtime.told.put_nowait("c")
    await asyncio.sleep(0.1)
    assert seen == []
    runtime.state = State.RUNNING
    await asyncio.sleep(1.0)
    assert seen == [State.RUNNING]
    runtime.told.put_nowait("c")
    await asyncio.sleep(0.1)
    runtime.state = State.EXITED
    await asyncio.sleep(1.0)
    assert seen == [State.RUNNING, State.EXITED]
