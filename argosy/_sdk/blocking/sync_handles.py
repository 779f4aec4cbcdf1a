"""The sync client's handles. Each method is derived from its asyncio twin and has its signature and docstring."""

import contextlib
import functools
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator
from typing import TYPE_CHECKING, Any, Concatenate, cast

from argosy._base.callbacks import require_plain
from argosy._base.signatures import read_signature
from argosy._kube.objects import errors
from argosy._sdk import server_warnings
from argosy._sdk.blocking.blocking_sender import run_without_loop, with_blocking_sender
from argosy._sdk.blocking.loop_thread import LoopThread, SyncStream
from argosy._sdk.caller import Response
from argosy._sdk.handles.cron_jobs import CronJobs
from argosy._sdk.handles.jobs import Jobs, list_calls
from argosy._sdk.handles.nodes import Nodes
from argosy._sdk.pods import Pods
from argosy._sdk.process import Process
from argosy._sdk.resource import Resource

if TYPE_CHECKING:
    from argosy._sdk.port_forward import PortForward


class Blocking:
    """The base class of the sync client's wrappers. It holds an asyncio client object and the loop that runs it."""

    def __init__(self, loop: LoopThread, wrapped: Any) -> None:
        self._loop = loop
        self._wrapped = wrapped


def derive[**P, T, R](
    method: Callable[Concatenate[Any, P], T], convert: Callable[[LoopThread, T], R]
) -> Callable[Concatenate[Blocking, P], R]:
    """Build a method for a sync wrapper class from `method` of the asyncio class that it wraps.

    The new method calls `method` on the wrapped object, and passes the result through `convert`.
    """

    @functools.wraps(method)
    def call(self: Blocking, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return convert(self._loop, method(self._wrapped, *args, **kwargs))

    return call


def blocking[**P, T](
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Blocking, P], T]:
    """Return the blocking version of a coroutine method."""
    return derive(method, LoopThread.run)


def direct[**P, T](method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]) -> Callable[Concatenate[Any, P], T]:
    """Return a blocking version of a `Resource` method that runs in the caller's thread instead of the event loop.

    The method may await nothing but its client's unary calls.
    """

    @functools.wraps(method)
    def call(self: SyncResource, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return run_without_loop(method(self._direct, *args, **kwargs))

    return call


def streaming[**P, T](
    method: Callable[Concatenate[Any, P], AsyncIterator[T]],
) -> Callable[Concatenate[Blocking, P], SyncStream[T]]:
    """Return the blocking version of a method that returns an async iterator."""
    return derive(method, SyncStream)


def watching[**P, T](
    method: Callable[Concatenate[Any, P], AsyncIterator[T]], unpack: Callable[[Resource, Response], Iterable[T]]
) -> Callable[Concatenate[Blocking, P], SyncStream[T]]:
    """Return the blocking version of a `Resource` method that yields what `unpack` finds in a watch's messages.

    The caller's thread decodes the events as it needs them. Decoding them ahead in the loop's thread takes several
    times as long, because they leave the CPU's cache and keep the garbage collector busy.
    """

    @functools.wraps(method)
    def call(self: Blocking, /, *args: P.args, **kwargs: P.kwargs) -> SyncStream[T]:
        method(self._wrapped, *args, **kwargs)  # This only checks the arguments, as the generator is never started.
        return SyncStream(self._loop, self._wrapped._watch(**kwargs), functools.partial(unpack, self._wrapped))

    return call


def reporting[**P, T](
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]], progress: Callable[..., AsyncIterator[Any]]
) -> Callable[Concatenate[Blocking, P], T]:
    """Return the blocking version of a `Jobs` method, which calls its callbacks in the caller's thread.

    `progress` takes the method's arguments other than `on_line`, and yields what the run emits.
    """
    signature = read_signature(method)

    @functools.wraps(method)
    def call(self: Blocking, /, *args: P.args, **kwargs: P.kwargs) -> T:
        bound = signature.bind(self._wrapped, *args, **kwargs)
        bound.apply_defaults()
        on_line = require_plain(bound.arguments.pop("on_line"), "on_line")
        on_wait = require_plain(bound.arguments["on_wait"], "on_wait")
        # Closing the stream waits until the Job is deleted, also after Ctrl-C.
        with contextlib.closing(SyncStream[Any](self._loop, progress(**bound.arguments), _alone)) as items:
            for item in items:
                if (calls := list_calls(item, on_line, on_wait)) is None:
                    return cast(T, item)
                for function, argument in calls:
                    function(argument)
        raise errors.unavailable("the client is closed")

    return call


def _alone[T](item: T) -> tuple[T]:
    return (item,)


def sync_handle(loop: LoopThread, resource: Resource) -> SyncResource:
    """Wrap an asyncio resource handle in a blocking one that uses `loop`. A pods handle becomes a `SyncPods`."""
    twins: dict[type, type[SyncResource]] = {Pods: SyncPods, Jobs: SyncJobs, CronJobs: SyncCronJobs, Nodes: SyncNodes}
    return twins.get(type(resource), SyncResource)(loop, resource)


class SyncProcess(Blocking):
    """A `Process` for the sync client. Use it with `with` and `for`."""

    _wrapped: Process
    _output: SyncStream[tuple[int, bytes]] | None = None

    write = blocking(Process.write)
    close_stdin = blocking(Process.close_stdin)
    resize = blocking(Process.resize)

    def __enter__(self) -> SyncProcess:
        async def start() -> None:
            server_warnings.deferred.set(None)  # The session outlives this call, which would collect its warnings.
            await self._wrapped.__aenter__()

        self._loop.run(start())
        return self

    def __exit__(self, kind: type[BaseException] | None = None, *_: object) -> None:
        if self._output is not None:
            self._output.close()
        if self._loop.is_usable:
            self._loop.run(self._wrapped.__aexit__(kind, None, None))

    def __iter__(self) -> Iterator[tuple[int, bytes]]:
        if self._output is None:
            self._output = SyncStream(self._loop, aiter(self._wrapped))
        return self._output

    @property
    def exit_code(self) -> int:
        """The command's exit code. Raises RuntimeError if it is not known yet, so read the output to the end."""
        return self._wrapped.exit_code


class SyncPortForward(Blocking):
    """A `PortForward` for the sync client. Use it with `with`."""

    _wrapped: PortForward

    def __enter__(self) -> PortForward:
        return self._loop.run(self._wrapped.__aenter__())

    def __exit__(self, *_: object) -> None:
        if self._loop.is_usable:
            self._loop.run(self._wrapped.__aexit__())


class SyncResource(Blocking):
    """A `Resource` for the sync client. It has the same methods, which block, and its streams work with `for`."""

    def __init__(self, loop: LoopThread, resource: Resource) -> None:
        super().__init__(loop, resource)
        self.group, self.version, self.plural = resource.group, resource.version, resource.plural
        self._direct = with_blocking_sender(loop, resource)

    get = direct(Resource.get)
    exists = direct(Resource.exists)
    list_pods = direct(Resource.list_pods)
    list = direct(Resource.list)
    wait = blocking(Resource.wait)
    wait_for_rollout = blocking(Resource.wait_for_rollout)
    create = direct(Resource.create)
    update = direct(Resource.update)
    update_status = direct(Resource.update_status)
    patch = direct(Resource.patch)
    apply = direct(Resource.apply)
    scale = direct(Resource.scale)
    delete = direct(Resource.delete)
    delete_collection = direct(Resource.delete_collection)
    proxy = blocking(Resource.proxy)
    watch = watching(Resource.watch, Resource._events)
    watch_batches = watching(Resource.watch_batches, Resource._batches)
    follow = streaming(Resource.follow)
    follow_logs = streaming(Resource.follow_logs)
    port_forward = derive(Resource.port_forward, SyncPortForward)

    def lean(self) -> SyncResource:
        """Return a handle whose lists and watches omit managedFields."""
        return SyncResource(self._loop, self._wrapped.lean())

    def metadata_only(self, *, annotations: bool = False) -> SyncResource:
        """Return a handle whose lists and watches contain only apiVersion, kind and metadata."""
        return SyncResource(self._loop, self._wrapped.metadata_only(annotations=annotations))


class SyncPods(SyncResource):
    """The type of `SyncClient.pods`, with the methods of `Pods`."""

    logs = streaming(Pods.logs)
    log_chunks = streaming(Pods.log_chunks)
    exec = blocking(Pods.exec)
    copy_to = blocking(Pods.copy_to)
    copy_from = blocking(Pods.copy_from)
    open_exec = derive(Pods.open_exec, SyncProcess)
    attach = derive(Pods.attach, SyncProcess)


class SyncJobs(SyncResource):
    """The type of `SyncClient.jobs`, with the methods of `Jobs`."""

    run = reporting(Jobs.run, Jobs._run)
    attach = reporting(Jobs.attach, Jobs._attach)


class SyncCronJobs(SyncResource):
    """The type of `SyncClient.cronjobs`, with the methods of `CronJobs`."""

    trigger = blocking(CronJobs.trigger)


class SyncNodes(SyncResource):
    """The type of `SyncClient.nodes`, with the methods of `Nodes`."""

    cordon = direct(Nodes.cordon)
    uncordon = direct(Nodes.uncordon)
    drain = blocking(Nodes.drain)
