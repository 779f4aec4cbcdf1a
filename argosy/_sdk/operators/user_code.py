"""Calls an operator's own functions: `async def` in an event loop, and plain `def` in a thread.

It corresponds to `invoke` in kopf's `_core/actions/invocation.py`. Each function gets a client that works where it
runs. On virtual time there are no threads, so plain functions are called directly.
"""

import asyncio
import contextlib
import contextvars
import inspect
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any, Final

from argosy._base import callbacks
from argosy._base.callbacks import is_async
from argosy._kube.objects import errors
from argosy._sdk.client import Client
from argosy._sdk.operators import threads

if TYPE_CHECKING:
    from argosy._sdk.sync_client import SyncClient

MAX_THREADS: Final = 64
BLOCKED_S: Final = 0.5
"""An event loop that does not start a call for this long counts as blocked."""
AVOID_BLOCKED_S: Final = 10.0

_bound: contextvars.ContextVar[UserCode | None] = contextvars.ContextVar("user_code", default=None)
_client: contextvars.ContextVar[Callable[[], Any]] = contextvars.ContextVar("client")


async def call(function: Callable[..., Any], *args: Any) -> Any:
    """Call a user's function through the bound `UserCode`, or directly if there is none."""
    bound = _bound.get()
    return await (callbacks.call(function, *args) if bound is None else bound.call(function, *args))


def current_client() -> Any:
    """Return the client of the running user function: a `Client` in `async def`, and a `SyncClient` in `def`."""
    provide = _client.get(None)
    if provide is None:
        raise RuntimeError("there is no client, because this function was not called by a running operator")
    return provide()


class UserCode:
    """Runs user functions for one part of an operator, such as a reconciler, with threads of its own."""

    def __init__(self, client: Client, max_threads: int = MAX_THREADS, home: UserCode | None = None) -> None:
        """Set up calls in the running event loop, which `client` belongs to.

        With `home`, async functions run in that one's loop unless it is blocked, so that they can share sessions and
        locks with the code there.
        """
        self.client = client
        self._loop = asyncio.get_running_loop()
        self._home = home
        self._avoid_home_until_s = 0.0
        self._pool = ThreadPoolExecutor(max_threads, "argosy-handler") if threads.has_threads() else None
        self._connecting = threading.Lock()
        self._sync_client: SyncClient | None = None
        self._is_closed = False

    @contextlib.contextmanager
    def bound(self) -> Iterator[None]:
        """Make the module's `call` use this instance in the block, and close it afterwards."""
        token = _bound.set(self)
        try:
            yield
        finally:
            _bound.reset(token)
            self.close()

    async def call(self, function: Callable[..., Any], *args: Any) -> Any:
        """Call a function and return its result. Cancelling this does not stop a thread; see `threads.Jobs`."""
        if is_async(function):
            return await self._call_async(function, *args)
        context = contextvars.copy_context()
        context.run(_client.set, self.sync_client)
        if self._pool is None:
            result = context.run(function, *args)
        else:
            result = await self._loop.run_in_executor(self._pool, context.run, _call_plain, function, *args)
        return await self._call_async(lambda: result) if inspect.isawaitable(result) else result

    async def _call_async(self, function: Callable[..., Any], *args: Any) -> Any:
        home = self._home
        if home is not None and self._loop.time() >= self._avoid_home_until_s:
            try:
                return await threads.run_on(home._loop, lambda: home._call_async(function, *args), BLOCKED_S)
            except threads.NotStarted:
                self._avoid_home_until_s = self._loop.time() + AVOID_BLOCKED_S
        token = _client.set(lambda: self.client)
        try:
            return await callbacks.call(function, *args)
        finally:
            _client.reset(token)

    def call_in_loop(self, function: Callable[..., Any], /, *args: Any, **named: Any) -> Any:
        """Call a function of the framework in the event loop, from any thread.

        In another thread, this blocks for the result, even that of an async function.
        """
        if asyncio._get_running_loop() is not self._loop:
            self._check_usable()
            return asyncio.run_coroutine_threadsafe(callbacks.call(function, *args, **named), self._loop).result()
        if is_async(function) and _client.get(None) == self.sync_client:
            self._check_usable()
        return function(*args, **named)

    def sync_client(self) -> SyncClient:
        """Return the blocking client that this instance's threads share."""
        from argosy._sdk.sync_client import SyncClient

        with self._connecting:
            self._check_usable()
            if self._sync_client is None:
                self._sync_client = SyncClient(lambda: threads.clone_for_thread(self.client))
            return self._sync_client

    def _check_usable(self) -> None:
        if self._pool is None:
            raise RuntimeError(
                "a plain `def` cannot send requests on virtual time: use `async def`, or the `cluster` fixture"
            )
        if self._is_closed:
            raise errors.unavailable("the operator has stopped or lost its Lease")

    def close(self) -> None:
        """Start no more calls, and make the requests of threads that still run fail."""
        with self._connecting:
            self._is_closed = True
        if self._pool is not None:
            self._pool.shutdown(wait=False, cancel_futures=True)
        if self._sync_client is not None:
            self._sync_client.close()


def _call_plain(function: Callable[..., Any], *args: Any) -> Any:
    try:
        return function(*args)
    except StopIteration as error:  # An asyncio future rejects this exception, and would never finish.
        raise RuntimeError("the function raised StopIteration") from error
