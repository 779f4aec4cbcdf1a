"""Calls users' functions so that an asynchronous one is either awaited or rejected.

A coroutine that nobody awaits never runs, and is true as a condition. Python only warns about that.
"""

import inspect
from collections.abc import Awaitable, Callable
from types import CoroutineType
from typing import Any, overload


def is_async(function: Callable[..., Any]) -> bool:
    """Return whether a callable is an `async def`, or a decorated one."""
    if inspect.iscoroutinefunction(function):
        return True
    return any(map(inspect.iscoroutinefunction, (inspect.unwrap(function), type(function).__call__)))


async def call(function: Callable[..., Any], /, *args: Any, **named: Any) -> Any:
    """Call a function and return its result, which is awaited if it can be."""
    result = function(*args, **named)
    return await result if isinstance(result, Awaitable) else result


@overload
def require_plain[**P, T](function: Callable[P, T], name: str) -> Callable[P, T]: ...
@overload
def require_plain(function: None, name: str) -> None: ...
def require_plain[**P, T](function: Callable[P, T] | None, name: str) -> Callable[P, T] | None:
    """Return a function that calls the argument `name`, for a caller that cannot await it.

    Raises TypeError for an `async def`. The returned function raises it if a lambda or a wrapper returns a coroutine.
    """
    if function is None:
        return None
    if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
        raise _build_error(name)

    def checked(*args: P.args, **named: P.kwargs) -> T:
        result = function(*args, **named)
        # A task is no mistake, because it runs whether or not it is awaited.
        if isinstance(result, CoroutineType):
            result.close()
            raise _build_error(name)
        return result

    return checked


def _build_error(name: str) -> TypeError:
    return TypeError(f"`{name}` cannot be async, because nothing would await it; pass a plain function")
