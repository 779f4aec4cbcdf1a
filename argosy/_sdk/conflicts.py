"""Retries for read-modify-write updates, like client-go's `retry.RetryOnConflict`."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from argosy._kube.objects import errors
from argosy._kube.objects.types import JsonObject


async def retry_conflicts(attempt: Callable[[], Awaitable[Any]], *, times: int = 5) -> JsonObject:
    """Await `attempt()` and return its result, retrying on 409 Conflict for up to `times` attempts in total.

    `attempt` is an async function that must read the object again each time, change it and write it.
    """
    for number in range(times):
        try:
            result: JsonObject = await attempt()
        except errors.ApiError as error:
            if error.reason != "Conflict" or number + 1 == times:
                raise
            await asyncio.sleep(0.01 * 2**number)
        else:
            return result
    raise AssertionError("unreachable")
