"""A blocking wrapper around the client for synchronous tests. It runs an event loop in its own thread.

kept = BlockingClient(lambda: Client.from_cluster("name"))
pod = kept.run(lambda client: client.pods.get("web-0", namespace="default"))
kept.close()
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from argosy.client import Client

T = TypeVar("T")


class BlockingClient:
    """A thread-safe blocking client that connects on first use and keeps its connection."""

    def __init__(self, connect: Callable[[], Client]) -> None:
        """Create the wrapper. `connect` is called later, inside the event loop."""
        self._connect = connect
        self._starting = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: threading.Thread | None = None
        self._client: Client | None = None
        """Accessed only from the event loop's thread."""

    def run(self, work: Callable[[Client], Coroutine[Any, Any, T]]) -> T:
        """Run `work` with the client and return its result. Raises ApiError 503 if the cluster is unreachable."""
        waiting = asyncio.run_coroutine_threadsafe(self._run(work), self._ensure_loop())
        try:
            return waiting.result()
        finally:
            waiting.cancel()

    def close(self) -> None:
        """Close the client, failing requests in flight with ApiError 503. The next `run` reconnects."""
        with self._starting:
            loop, thread, self._loop, self._thread = self._loop, self._thread, None, None
        if loop is None or thread is None:
            return
        asyncio.run_coroutine_threadsafe(self._close_client(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()

    def _ensure_loop(self) -> asyncio.AbstractEventLoop:
        with self._starting:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                self._thread = threading.Thread(target=self._loop.run_forever, name="argosy-client", daemon=True)
                self._thread.start()
            return self._loop

    async def _run(self, work: Callable[[Client], Coroutine[Any, Any, T]]) -> T:
        if self._client is None:
            self._client = self._connect()
        return await work(self._client)

    async def _close_client(self) -> None:
        client, self._client = self._client, None
        if client is not None:
            await client.close()
