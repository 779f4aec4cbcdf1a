"""Test detection of write bursts, and how long other work yields to them."""

import asyncio
from unittest.mock import Mock

import pytest

from argosy import Client
from argosy._faults.simulation.core import virtual
from argosy._sdk.traffic import BURST_COOLDOWN_S, BURST_THRESHOLD_WRITES, MAX_LOW_PRIORITY_WRITES, WriteTracker
from tests.support.rush import simulate_write_burst
from tests.support.scene import scene, virtual_time


@pytest.fixture(autouse=True)
def _enable_deferred_writes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ARGOSY_DEFER_WRITES", "1")


async def waited_s(traffic: WriteTracker, most_s: float, go: asyncio.Event | None = None) -> float:
    loop = asyncio.get_running_loop()
    begun_s = loop.time()
    await traffic.wait_for_burst_end(most_s, go or asyncio.Event())
    return loop.time() - begun_s


def test_a_few_writes_do_not_delay_background_work() -> None:
    async def main() -> None:
        traffic = WriteTracker()
        for _ in range(BURST_THRESHOLD_WRITES - 1):
            traffic.record_write_start()
        assert await waited_s(traffic, 10) == 0

    virtual.run(main())


def test_waves_of_writes_are_one_burst_that_ends_after_the_last() -> None:
    async def main() -> None:
        traffic = WriteTracker()

        async def waves() -> None:
            for _ in range(10):
                with simulate_write_burst(traffic):
                    await asyncio.sleep(0.1)
                await asyncio.sleep(0.1)

        _, seconds = await asyncio.gather(waves(), waited_s(traffic, 10))
        assert 1.9 < seconds <= 1.9 + 2 * BURST_COOLDOWN_S

    virtual.run(main())


def test_endless_write_burst_delays_until_timeout_or_wakeup() -> None:
    async def main() -> None:
        traffic, go = WriteTracker(), asyncio.Event()
        with simulate_write_burst(traffic):
            assert await waited_s(traffic, 3) == pytest.approx(3)
            asyncio.get_running_loop().call_later(1, go.set)
            assert await waited_s(traffic, 3, go) == pytest.approx(1)

    virtual.run(main())


def test_deferrable_writes_are_limited_and_do_not_count_as_a_burst() -> None:
    async def main() -> None:
        traffic, loop = WriteTracker(), asyncio.get_running_loop()

        async def write() -> None:
            async with traffic.low_priority_write():
                traffic.record_write_start()
                assert not traffic.is_bursting
                await asyncio.sleep(1)
                traffic.record_write_end()

        begun_s = loop.time()
        await asyncio.gather(*(write() for _ in range(3 * MAX_LOW_PRIORITY_WRITES)))
        assert loop.time() - begun_s == pytest.approx(3)

    virtual.run(main())


@scene(virtual_time)
async def test_eight_writes_are_a_burst_that_ends_half_a_second_after_them() -> None:
    traffic = WriteTracker()
    for count, delay_s in [(7, 0), (8, 0.5), (7, 0), (20, 0.5)]:
        for _ in range(count):
            traffic.record_write_start()
        for _ in range(count):
            traffic.record_write_end()
        assert await waited_s(traffic, 0.75) == delay_s


@scene(virtual_time)
async def test_a_low_priority_write_leaves_the_count_as_it_was() -> None:
    traffic = WriteTracker()
    async with traffic.low_priority_write():
        for _ in range(8):
            traffic.record_write_start()
        assert not traffic.is_bursting
        traffic.record_write_end()
    assert not traffic.is_bursting
    traffic.record_write_start()
    assert traffic.is_bursting


@pytest.mark.parametrize(("value", "delay_s"), [("0", 0), ("1", 0.5), ("yes", 0)])
@scene(virtual_time)
async def test_only_the_value_1_defers_writes(*, value: str, delay_s: float, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ARGOSY_DEFER_WRITES", value)
    traffic = WriteTracker()
    with simulate_write_burst(traffic):
        assert await waited_s(traffic, 0.5) == delay_s


@pytest.mark.parametrize(("verb", "is_burst"), [("get", False), ("delete", True)])
@scene(virtual_time)
async def test_a_client_counts_only_its_writes(*, verb: str, is_burst: bool) -> None:
    client = Client(Mock(dial=lambda *_: Mock(unary=lambda *_, **__: asyncio.sleep(1, {}))), ["api"])
    await asyncio.gather(*(getattr(client.pods, verb)("a") for _ in range(8)))
    assert client.traffic.is_bursting == is_burst
    await asyncio.sleep(1)
    assert not client.traffic.is_bursting
