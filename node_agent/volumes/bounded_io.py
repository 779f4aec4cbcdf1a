"""Runs filesystem calls that may hang forever, as on a dead file server, so that only their callers are blocked.

Each call gets its own daemon thread, because asyncio's threads are few and are waited for at exit.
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
"""The maximum number of pending calls. Further ones fail."""

_asked: Final[dict[tuple[object, ...], asyncio.Future[Any]]] = {}
"""The pending calls by path, function and arguments."""


async def ask(path: str, limit_s: float, call: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
    """Run `call` on `path` in a thread, sharing an identical pending call. Raises OSError after `limit_s`."""
    question = (path, call, *args, *sorted(kwargs.items()))
    pending = _asked.get(question)
    if pending is None:
        if len(_asked) >= MAX_PATHS:
            raise OSError(errno.EBUSY, "too many file systems are not responding", path)
        pending = _asked[question] = _start(path, question, lambda: call(*args, **kwargs))
    try:
        async with asyncio.timeout(limit_s):
            result: T = await asyncio.shield(pending)
            return result
    except TimeoutError:
        raise OSError(errno.ETIMEDOUT, "the file system is not responding", path) from None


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
            future.exception()  # Mark it retrieved, as all callers may have left.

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
