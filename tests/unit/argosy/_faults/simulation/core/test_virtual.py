"""Tests the simulator's virtual event loop and disk."""

import asyncio
import threading

import pytest

from argosy._faults.simulation.core import virtual
from argosy._faults.simulation.core.disk import SimDisk
from tests.support.scene import scene, virtual_time


@scene(virtual_time)
async def test_time_jumps_instead_of_passing() -> None:
    loop = asyncio.get_running_loop()
    start = loop.time()
    await asyncio.gather(asyncio.sleep(3600), asyncio.sleep(7200))
    assert loop.time() - start == pytest.approx(7200)


def test_waiting_for_nothing_is_a_deadlock() -> None:
    async def main() -> None:
        await asyncio.get_running_loop().create_future()

    with pytest.raises(virtual.Deadlock):
        virtual.run(main())


def test_loop_that_never_lets_time_pass_is_a_livelock(monkeypatch: pytest.MonkeyPatch) -> None:
    async def spin(sleep_s: float) -> None:
        for _ in range(1000):
            await asyncio.sleep(sleep_s)

    monkeypatch.setattr(virtual.VirtualLoop, "max_callbacks_at_once", 100)
    virtual.run(spin(0.001))
    with pytest.raises(virtual.Livelock, match="time is stuck"):
        virtual.run(spin(0))


def test_threads_are_refused() -> None:
    async def main() -> None:
        await asyncio.to_thread(print)

    with pytest.raises(RuntimeError, match="wants a thread"):
        virtual.run(main())


def test_starting_a_thread_directly_is_refused() -> None:
    """It would race the clock, and win or lose by the machine's speed."""

    async def main() -> None:
        threading.Thread(target=print).start()

    with pytest.raises(RuntimeError, match="wants a thread"):
        virtual.run(main())


def test_power_cut_keeps_only_what_was_synced() -> None:
    disk = SimDisk()
    disk.makedirs("/d")
    for name in ("kept", "nameless"):
        file = disk.open(f"/d/{name}", create=True)
        file.pwrite(b"durable", 0)
        file.datasync()
        if name == "kept":
            disk.sync_dir("/d")
    disk.open("/d/kept").pwrite(b"lost", 7)
    disk.power_cut()
    assert disk.listdir("/d") == ["kept"]
    assert disk.open("/d/kept").pread(100, 0) == b"durable"


def test_syncing_a_directory_does_not_sync_its_subdirectories() -> None:
    disk = SimDisk()
    for path in ("/d/file", "/d/inner/file"):
        disk.open(path, create=True).datasync()
    disk.sync_dir("/d")
    disk.power_cut()
    assert disk.listdir("/d") == ["file"]
