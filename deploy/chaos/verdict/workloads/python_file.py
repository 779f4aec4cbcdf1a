"""A user's workload: a Python file with `write` and `read`, and optionally `connect`, `setup`, `cleanup` and `close`.

Each function may be a coroutine function. Any other runs in a thread, which is abandoned if it outlasts its timeout.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import importlib.util
import inspect
import os
import sys
import threading
from collections.abc import AsyncIterable, Callable, Iterable, Iterator
from types import ModuleType
from typing import Any, Final

from argosy.base.errors import describe_error
from argosy.deploy.chaos.fault import FaultError
from argosy.deploy.chaos.verdict.workloads.base import Connection, Resolver, Server, Workload

MODULE_NAME: Final = "argosy_workload"
MAX_THREADS: Final = 1000
_PARAMETERS: Final = {
    "connect": ("server",),
    "setup": ("connection", "key"),
    "write": ("connection", "key", "value"),
    "read": ("connection", "key"),
    "cleanup": ("connection", "key"),
    "close": ("connection",),
}
_threads = threading.BoundedSemaphore(MAX_THREADS)


def load_workload(path: str) -> Workload:
    """Import a workload file and check its functions. Raises FaultError."""
    module = _import_file(path)
    for name, parameters in _PARAMETERS.items():
        if name in ("write", "read") or hasattr(module, name):
            try:
                inspect.signature(getattr(module, name)).bind(*parameters)
            except (AttributeError, TypeError):
                raise FaultError(f"--workload {path}: it must define {name}({', '.join(parameters)})") from None

    async def connect(server: Server, _: Resolver) -> Connection:
        return _UserConnection(module, await _call(module.connect, server) if hasattr(module, "connect") else server)

    return Workload(connect)


def _import_file(path: str) -> ModuleType:
    spec = importlib.util.spec_from_file_location(MODULE_NAME, path)
    if spec is None or spec.loader is None or not os.path.isfile(path):
        raise FaultError(f"--workload {path}: there is no such Python file")
    module = sys.modules[MODULE_NAME] = importlib.util.module_from_spec(spec)
    # The directory comes last, so that a file named after the library that it imports does not import itself.
    sys.path.append(directory := os.path.dirname(os.path.abspath(path)))
    try:
        spec.loader.exec_module(module)
    except (Exception, SystemExit) as error:
        advice = f"; install it for {sys.executable}" if isinstance(error, ModuleNotFoundError) else ""
        raise FaultError(f"--workload {path}: {type(error).__name__}: {describe_error(error)}{advice}") from None
    finally:
        del sys.path[-1 - sys.path[::-1].index(directory)]
    return module


class _UserConnection(Connection):
    def __init__(self, module: ModuleType, handle: object) -> None:
        self._module, self._handle = module, handle

    async def setup(self, key: str) -> None:
        if hasattr(self._module, "setup"):
            await _call(self._module.setup, self._handle, key)

    async def write(self, key: str, value: int) -> None:
        await _call(self._module.write, self._handle, key, value)

    async def read(self, key: str) -> Iterable[object]:
        found = await _call(self._module.read, self._handle, key)
        if isinstance(found, AsyncIterable):
            return [value async for value in found]
        if isinstance(found, str | bytes) or not isinstance(found, Iterable):
            raise TypeError(f"read must return a list of the key's values, not {type(found).__name__}")
        return found

    async def cleanup(self, key: str) -> None:
        if hasattr(self._module, "cleanup"):
            await _call(self._module.cleanup, self._handle, key)

    async def close(self) -> None:
        if hasattr(self._module, "close"):
            await _call(self._module.close, self._handle)
        elif close := getattr(self._handle, "aclose", None) or getattr(self._handle, "close", None):
            await _call(close)


async def _call(function: Callable[..., Any], *arguments: object) -> Any:
    if inspect.iscoroutinefunction(function):
        return await function(*arguments)
    result = await asyncio.wrap_future(_start_thread(function, arguments))
    return await result if inspect.iscoroutine(result) else result


def _start_thread(function: Callable[..., Any], arguments: tuple[object, ...]) -> concurrent.futures.Future[Any]:
    """Call a function in a daemon thread, because a pool's thread that hangs would keep the process from exiting."""
    future: concurrent.futures.Future[Any] = concurrent.futures.Future()

    def run() -> None:
        try:
            result = function(*arguments)
            future.set_result(list(result) if isinstance(result, Iterator) else result)
        except (Exception, SystemExit) as error:
            is_plain = isinstance(error, Exception) and not isinstance(error, StopIteration)
            future.set_exception(error if is_plain else RuntimeError(repr(error)))
        finally:
            _threads.release()

    if not _threads.acquire(blocking=False):
        raise RuntimeError(f"{MAX_THREADS} calls of the workload hang; give its client a timeout")
    future.set_running_or_notify_cancel()
    threading.Thread(target=run, name="argosy-workload", daemon=True).start()
    return future
