"""The blocking client, for scripts, tests and threaded programs. It drives the asyncio client in another thread.

with SyncClient.connect() as client:
    pod = client.pods.get("web-0")
"""

import functools
from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any

from argosy._base.callbacks import require_plain
from argosy._sdk.blocking.loop_thread import LoopThread
from argosy._sdk.blocking.sync_handles import (
    Blocking,
    SyncCronJobs,
    SyncJobs,
    SyncNodes,
    SyncPods,
    SyncResource,
    blocking,
    derive,
    sync_handle,
)
from argosy._sdk.builtin_resources import BuiltinResources
from argosy._sdk.client import Client
from argosy._sdk.resource import Resource

if TYPE_CHECKING:
    from argosy.typed import handles


def _constructor[**P](connect: Callable[P, Client]) -> Callable[P, SyncClient]:
    @functools.wraps(connect)
    def create(*args: P.args, **kwargs: P.kwargs) -> SyncClient:
        return SyncClient(lambda: connect(*args, **kwargs))

    return create


def _found_handle(loop: LoopThread, finding: Coroutine[Any, Any, Resource]) -> SyncResource:
    return sync_handle(loop, loop.run(finding))


class SyncClient(Blocking, BuiltinResources[SyncResource]):
    """A `Client` whose methods block: leave out `await`, and write `with` and `for` without `async`.

    Create one with `SyncClient.connect`, `from_kubeconfig` or `from_cluster`, which take the same arguments as
    those of `Client`. Threads may share it, but a forked process needs its own.

    A client that is not closed frees its thread and connections once nothing refers to it or to its handles. It uses
    REST under gevent and in a process that was forked after using gRPC, because grpcio works in neither.
    """

    _wrapped: Client

    def __init__(self, connect: Callable[[], Client]) -> None:
        """Wrap the client that `connect` returns. It is called in the event loop that will run the client."""

        async def create() -> Client:
            return require_plain(connect, "connect")()

        loop = LoopThread()
        try:
            super().__init__(loop, loop.run(create()))
        except BaseException:
            loop.stop()
            raise
        loop.own(self._wrapped.close)

    connect = staticmethod(_constructor(Client.connect))
    from_kubeconfig = staticmethod(_constructor(Client.from_kubeconfig))
    from_cluster = staticmethod(_constructor(Client.from_cluster))
    kind = derive(Client.kind, sync_handle)
    find = derive(Client.find, _found_handle)
    resource_of = derive(Client.resource_of, _found_handle)
    apply_file = blocking(Client.apply_file)
    delete_file = blocking(Client.delete_file)
    get_raw = blocking(Client.get_raw)
    request = blocking(Client.request)

    def __enter__(self) -> SyncClient:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def resource(self, group: str, version: str, plural: str) -> SyncResource:
        """Return the handle for a resource without checking that it exists. `group` is empty for the core group."""
        return SyncResource(self._loop, self._wrapped.resource(group, version, plural))

    @property
    def pods(self) -> SyncPods:
        """The handle for pods, which can also read logs, run commands and copy files."""
        return SyncPods(self._loop, self._wrapped.pods)

    @property
    def jobs(self) -> SyncJobs:  # type: ignore[override]
        """The handle for Jobs, which can also run one to its end."""
        return SyncJobs(self._loop, self._wrapped.jobs)

    @property
    def cronjobs(self) -> SyncCronJobs:  # type: ignore[override]
        """The handle for CronJobs, which can also run one now."""
        return SyncCronJobs(self._loop, self._wrapped.cronjobs)

    @property
    def nodes(self) -> SyncNodes:  # type: ignore[override]
        """The handle for nodes, which can also cordon and drain one."""
        return SyncNodes(self._loop, self._wrapped.nodes)

    @property
    def typed(self) -> handles.TypedSyncResources:
        """The built-in resources with the static types of `argosy.typed`, such as `client.typed.deployments`."""
        return self  # type: ignore[return-value]  # Only type checkers see a difference.

    @property
    def namespace(self) -> str:
        """The namespace for calls that name none."""
        return self._wrapped.namespace

    @property
    def server(self) -> str:
        """The API server's URL or gRPC addresses."""
        return self._wrapped.server

    @property
    def transport(self) -> str:
        """The transport in use: `grpc` or `rest`, or `auto` until the first request has chosen one."""
        return self._wrapped.transport

    def is_closed(self) -> bool:
        """Return whether `close` has been called."""
        return self._wrapped.is_closed()

    def close(self) -> None:
        """Close the connections and end the client's thread. Calls in other threads fail with ApiError 503."""
        self._loop.close()
