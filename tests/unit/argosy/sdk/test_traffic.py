"""Test detection of write bursts, and how long other work yields to them."""

import asyncio

import pytest

from argosy.sdk.traffic import CALM_S, RUSH_WRITES, SPARE_WRITES, Traffic
from tests.rush import rush
from tests.sim import virtual


async def waited_s(traffic: Traffic, most_s: float, go: asyncio.Event | None = None) -> float:
    loop = asyncio.get_running_loop()
    begun_s = loop.time()
    await traffic.give_way(most_s, go or asyncio.Event())
    return loop.time() - begun_s


def test_a_few_writes_do_not_delay_background_work() -> None:
    async def main() -> None:
        traffic = Traffic()
        for _ in range(RUSH_WRITES - 1):
            traffic.began()
        assert await waited_s(traffic, 10) == 0

    virtual.run(main())


def test_waves_of_writes_are_one_burst_that_ends_after_the_last() -> None:
    async def main() -> None:
        traffic = Traffic()

        async def waves() -> None:
            for _ in range(10):
                with rush(traffic):
                    await asyncio.sleep(0.1)
                await asyncio.sleep(0.1)

        _, seconds = await asyncio.gather(waves(), waited_s(traffic, 10))
        assert 1.9 < seconds <= 1.9 + 2 * CALM_S

    virtual.run(main())


def test_endless_write_burst_delays_until_timeout_or_wakeup() -> None:
    async def main() -> None:
        traffic, go = Traffic(), asyncio.Event()
        with rush(traffic):
            assert await waited_s(traffic, 3) == pytest.approx(3)
            asyncio.get_running_loop().call_later(1, go.set)
            assert await waited_s(traffic, 3, go) == pytest.approx(1)

    virtual.run(main())


def test_deferrable_writes_are_limited_and_do_not_count_as_a_burst() -> None:
    async def main() -> None:
        traffic, loop = Traffic(), asyncio.get_running_loop()

        async def write() -> None:
            async with traffic.spare():
                traffic.began()
                assert not traffic.is_rush
                await asyncio.sleep(1)
                traffic.ended()

        begun_s = loop.time()
        await asyncio.gather(*(write() for _ in range(3 * SPARE_WRITES)))
        assert loop.time() - begun_s == pytest.approx(3)

    virtual.run(main())
