"""Test that the shared polling function returns only when its condition holds."""

import asyncio

import pytest

from tests.support.scene import scene, virtual_time
from tests.support.waiting import wait_until


@pytest.mark.parametrize("wrap", [lambda value: value, lambda value: asyncio.sleep(0, value)], ids=["sync", "async"])
@scene(virtual_time)
async def test_returns_the_first_true_result_or_times_out(*, wrap):
    results = iter([None, [], "ready", "later"])
    assert await wait_until(lambda: wrap(next(results))) == "ready"
    with pytest.raises(TimeoutError):
        await wait_until(lambda: wrap(False))
