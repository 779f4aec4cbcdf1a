"""Polls for a condition in an async test, where there is no event to wait for."""

import asyncio
import inspect
from collections.abc import Callable
from typing import Any

POLL_S = 0.005


async def wait_until(check: Callable[[], Any], timeout_s: float = 10.0) -> Any:
    """Return the first true result of `check`, which may be async. Raise TimeoutError if none comes in time."""
    async with asyncio.timeout(timeout_s):
        while True:
            result = check()
            if inspect.isawaitable(result):
                result = await result
            if result:
                return result
            await asyncio.sleep(POLL_S)
