"""Many writes at once, but never all of them: in batches of one size, or of sizes that grow with success."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Final

from argosy.objects.types import JsonObject

LARGEST_BATCH: Final = 64
"""More are not made sooner: they only keep the bindings and statuses of those before them waiting."""

Act = Callable[[JsonObject], Awaitable[Exception | None]]
"""Writes one object; gives what failed."""


async def slow_start(count: int, create: Callable[[], Awaitable[None]]) -> tuple[int, Exception | None]:
    """Call `create` `count` times, in batches of 1, 2, 4, …: what always fails (a quota) fails once, not a thousand
    times. Gives how many succeeded, and the first error, after whose batch it stopped."""
    successes, batch = 0, 1
    remaining = count
    while remaining > 0:
        batch = min(batch, remaining)
        results = await asyncio.gather(*(create() for _ in range(batch)), return_exceptions=True)
        errors = [result for result in results if isinstance(result, BaseException)]
        successes += len(results) - len(errors)
        for error in errors:
            if not isinstance(error, Exception):
                raise error
        if errors:
            first = errors[0]
            return successes, first if isinstance(first, Exception) else None
        remaining -= batch
        batch = min(2 * batch, LARGEST_BATCH)
    return successes, None


async def in_batches(objects: Sequence[JsonObject], act: Act, size: int) -> list[Exception | None]:
    """What `act` gave for each, in order."""
    results: list[Exception | None] = []
    for start in range(0, len(objects), size):
        results += await asyncio.gather(*(act(obj) for obj in objects[start : start + size]))
    return results


def first_error(results: Iterable[Exception | None]) -> Exception | None:
    return next((error for error in results if error is not None), None)
