"""Looks at paths that may never answer, as those of a file server that is away: only who waits for them is held up.

A thread of its own for each such path, which ends with the process: asyncio's own threads are few, and waited for.
"""

from __future__ import annotations

import asyncio
import errno
import threading
from collections.abc import Callable
from typing import Any, Final, ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")

ANSWER_S: Final = 10.0
MAX_PATHS: Final = 64
"""That hang at the same time; further ones are refused."""

_asked: Final[dict[tuple[object, ...], asyncio.Future[Any]]] = {}
"""By what was called, and with what."""


async def ask(path: str, limit_s: float, call: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
    """What `call` gives, which looks at `path`. Who asks the same while it hangs waits with it. Raises OSError."""
    question = (path, call, *args, *sorted(kwargs.items()))
    pending = _asked.get(question)
    if pending is None:
        if len(_asked) >= MAX_PATHS:
            raise OSError(errno.EBUSY, "too many file systems do not answer", path)
        pending = _asked[question] = _start(path, question, lambda: call(*args, **kwargs))
    try:
        async with asyncio.timeout(limit_s):
            result: T = await asyncio.shield(pending)
            return result
    except TimeoutError:
        raise OSError(errno.ETIMEDOUT, "the file system does not answer", path) from None


def _start(path: str, question: tuple[object, ...], call: Callable[[], T]) -> asyncio.Future[T]:
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()

    def settle(result: T | None, error: Exception | None) -> None:
        _asked.pop(question, None)
        if future.done():
            return
        if error is None:
            future.set_result(result)  # type: ignore[arg-type]
        else:
            future.set_exception(error)
            future.exception()  # nobody may wait for it any more

    def run() -> None:
        result: T | None = None
        error: Exception | None = None
        try:
            result = call()
        except Exception as caught:
            error = caught
        if not loop.is_closed():
            loop.call_soon_threadsafe(settle, result, error)

    _aside(run, path)
    return future


def _aside(run: Callable[[], None], path: str) -> None:
    threading.Thread(target=run, name=f"look at {path}", daemon=True).start()
