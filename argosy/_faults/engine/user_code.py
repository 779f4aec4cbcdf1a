"""Runs the user's steps and workload files, so that they neither block the test nor reach another cluster."""

import asyncio
import concurrent.futures
import contextlib
import inspect
import json
import tempfile
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any, Final

from argosy._base import cluster_environment
from argosy._base.files import atomic_file
from argosy.deploy.spec.admin_kubeconfig import api_url, build_admin_kubeconfig
from argosy.deploy.spec.cluster import load_config
from argosy.deploy.spec.layout import Layout

MAX_THREADS: Final = 1000
_threads = threading.BoundedSemaphore(MAX_THREADS)


@contextlib.contextmanager
def confine_to_cluster(name: str) -> Iterator[None]:
    """Give this process and its children a kubeconfig with only this cluster, for a `with` block. Raises OSError."""
    with tempfile.TemporaryDirectory(prefix="argosy-step-") as directory:
        path = f"{directory}/kubeconfig"
        config = load_config(layout := Layout(name))
        # The caller reports a missing cluster, but may import a workload file first.
        kubeconfig = build_admin_kubeconfig(name, api_url(config), layout) if config else {}
        atomic_file.write(path, json.dumps(kubeconfig).encode(), 0o600)
        with cluster_environment.use_selection(cluster_environment.build_selection(name, path)):
            yield


async def call_function(function: Callable[..., Any], *arguments: object) -> Any:
    """Call a user's function without blocking the event loop, and return its result."""
    if inspect.iscoroutinefunction(function):
        return await function(*arguments)

    def call() -> Any:
        found = function(*arguments)
        return list(found) if isinstance(found, Iterator) else found

    result = await asyncio.wrap_future(_start_thread(call))
    if isinstance(result, AsyncIterator):  # An async generator runs only as far as it is read.
        return [each async for each in result]
    return await result if inspect.iscoroutine(result) else result


class DaemonExecutor(concurrent.futures.ThreadPoolExecutor):
    """The default executor of a loop that runs a user's code, whose `asyncio.to_thread` may never return."""

    def submit(
        self, function: Callable[..., Any], /, *arguments: Any, **named: Any
    ) -> concurrent.futures.Future[Any]:
        """Call a function in a daemon thread."""
        return _start_thread(lambda: function(*arguments, **named))


def _start_thread(function: Callable[[], Any]) -> concurrent.futures.Future[Any]:
    """Call a function in a daemon thread, because a pool's thread that hangs would keep the process from exiting."""
    future: concurrent.futures.Future[Any] = concurrent.futures.Future()

    def run() -> None:
        try:
            future.set_result(function())
        except BaseException as error:  # `pytest.fail` raises no Exception.
            is_plain = isinstance(error, Exception) and not isinstance(error, StopIteration)
            future.set_exception(error if is_plain else RuntimeError(repr(error)))
        finally:
            _threads.release()

    if not _threads.acquire(blocking=False):
        raise RuntimeError(f"{MAX_THREADS} calls of the workload hang; give its client a timeout")
    future.set_running_or_notify_cancel()
    threading.Thread(target=run, name="argosy-workload", daemon=True).start()
    return future
