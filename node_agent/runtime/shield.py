"""Calls to a runtime that end by themselves, although who waits for them is cancelled.

A call that is cut off half-way leaves a process, a mount or an address behind, and a container that says "context
canceled". So every method of a `Runtime` that changes something is one of these two; its own time-out bounds it.
"""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Callable, Coroutine
from typing import Any, Final, ParamSpec, TypeVar

from argosy import logs

log = logs.get("node_agent.runtime.shield")

P = ParamSpec("P")
T = TypeVar("T")
Call = Coroutine[Any, Any, T]

_LEFT: Final[set[asyncio.Task[Any]]] = set()
"""The event loop itself holds tasks by weak references only."""


def finish_despite_cancel(method: Callable[P, Call[T]]) -> Callable[P, Call[T]]:
    """Who is cancelled while it waits goes when the call has ended, so that whoever comes next sees what it did."""

    @functools.wraps(method)
    async def call(*args: P.args, **kwargs: P.kwargs) -> T:
        task = asyncio.get_running_loop().create_task(method(*args, **kwargs))
        cancelled: asyncio.CancelledError | None = None
        while True:
            try:
                result = await asyncio.shield(task)
                break
            except asyncio.CancelledError as error:
                if task.cancelled():
                    raise
                cancelled = error
            except Exception as error:
                if cancelled is None:
                    raise
                _log_unheard(method.__name__, error)
                break
        if cancelled is not None:
            raise cancelled
        return result

    return call


def left_running(method: Callable[P, Call[T]]) -> Callable[P, Call[T]]:
    """Who is cancelled while it waits goes at once, and the call goes on: for those that may take long."""

    @functools.wraps(method)
    async def call(*args: P.args, **kwargs: P.kwargs) -> T:
        task = asyncio.get_running_loop().create_task(method(*args, **kwargs))
        _LEFT.add(task)
        task.add_done_callback(_LEFT.discard)
        try:
            return await asyncio.shield(task)
        except asyncio.CancelledError:
            task.add_done_callback(
                lambda _: _log_unheard(method.__name__, None if task.cancelled() else task.exception())
            )
            raise

    return call


def _log_unheard(name: str, error: BaseException | None) -> None:
    if error is not None:
        log.warning("a call failed after its caller had left", call=name, error=error)
