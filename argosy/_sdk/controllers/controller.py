"""The controller framework: a controller declares what it watches and writes, and implements `reconcile(key)`.

    class Greeter(Controller[None]):
        name = "greeter"
        watches = (CONFIG_MAPS,)
        writes = (CONFIG_MAPS,)

        def __init__(self, context: Context[None]) -> None:
            super().__init__(context)
            self.enqueue_changes(self.informer(CONFIG_MAPS))

        async def reconcile(self, key: str) -> float | None: ...

    await run_controllers(Context(None, host, client), [Greeter])

The controller manager, the autoscalers and operators written with the SDK are all built on it.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import ClassVar, NamedTuple

from argosy._base import callbacks, logs
from argosy._base.host import Host
from argosy._base.tasks import background
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.controllers.access_warnings import warnings_of
from argosy._sdk.controllers.events import EventRecorder
from argosy._sdk.controllers.informer import Informer, InformerFactory
from argosy._sdk.controllers.work_queue import WorkQueue, run_workers
from argosy._sdk.resource import Resource

log = logs.get("argosy._sdk.controllers.controller")


Loop = Callable[[], Awaitable[None]]


class ResourceName(NamedTuple):
    """Identifies a resource that a controller watches or writes: `ResourceName("apps", "v1", "deployments")`."""

    group: str
    version: str
    plural: str
    fields: str = ""
    """A field selector that limits which objects are cached."""


NODE_INDEX = "node"
LABEL_INDEX = "label"
CONTROLLER_INDEX = "controller"
ORPHAN_INDEX = "orphan"


def by_node(pod: JsonObject) -> Iterable[str]:
    """Return a pod's node name as its informer index value, or nothing if the pod is unscheduled."""
    node = meta.spec(pod).get("nodeName")
    return (node,) if node else ()


def by_labels(obj: JsonObject) -> Iterable[str]:
    """Index an object under `namespace/key=value` for each label, so that selectors need not scan every object."""
    namespace = meta.namespace(obj)
    return [f"{namespace}/{key}={value}" for key, value in meta.labels(obj).items()]


def by_controller(obj: JsonObject) -> Iterable[str]:
    """Return the UID of an object's controller owner as its informer index value, or nothing if it has none."""
    owner = meta.controller_of(obj)
    return (owner["uid"],) if owner else ()


def controlled_by(informer: Informer, owner: JsonObject) -> list[JsonObject]:
    """Return the cached objects whose controller is `owner`. The informer must have CONTROLLER_INDEX."""
    return [obj for obj in informer.by_index(CONTROLLER_INDEX, meta.uid(owner)) if meta.is_controlled_by(obj, owner)]


def by_orphanhood(obj: JsonObject) -> Iterable[str]:
    """Index an object under its namespace if it has no controller and so can be adopted."""
    return () if meta.controller_of(obj) else (meta.namespace(obj),)


class Context[C]:
    """What the controllers of one process share: configuration, client and informers.

    `config` is any value of your own, or None. `host` is normally `real_host()`.
    """

    def __init__(self, config: C, host: Host, client: Client, *, lean: bool = False) -> None:
        """Create the context. With `lean`, cached objects have no managedFields, which saves memory."""
        self.config = config
        self.host = host
        self.client = client
        self.informers = InformerFactory(client, host, lean=lean)
        self.recorders: list[EventRecorder] = []

    def recorder(self, component: str) -> EventRecorder:
        """Return a new EventRecorder that writes Kubernetes Events in the name of `component`.

        Call this before the controllers start, because `run_controllers` only runs the recorders that exist by then.
        """
        recorder = EventRecorder(self.client, self.host, component)
        self.recorders.append(recorder)
        return recorder


class Controller[C]:
    """The base class for controllers and operators.

    A subclass sets `name`, `watches` and `writes`, registers event handlers in `__init__`, and implements
    `reconcile`. It reads from informer caches and writes through the client. Instances have `config` and `host` from
    the `Context`, the `WorkQueue` `queue`, and the `EventRecorder` `events`. Run them with `run_controllers`.
    """

    name: ClassVar[str]
    """The name in logs, metrics and Events, such as `replicaset-controller`."""
    event_source: ClassVar[str] = ""
    """The component name on this controller's Events, if it differs from `name`."""
    watches: ClassVar[tuple[ResourceName, ...]]
    """The resources that this controller caches and can pass to `informer`."""
    writes: ClassVar[tuple[ResourceName, ...]]
    """The resources that this controller can pass to `writer`."""
    pause_s: ClassVar[float] = 0.0
    """The minimum interval between reconciles of a key that changes continuously. Zero means no limit."""

    def __init__(self, context: Context[C]) -> None:
        self.config = context.config
        self.host = context.host
        self.events = context.recorder(self.event_source or self.name)
        self.queue = WorkQueue(pause_s=self.pause_s, clock=context.host.clock)
        self._client = context.client
        self._informers = {
            resource: context.informers.informer(*resource[:3], fields=resource.fields) for resource in self.watches
        }
        self._written: dict[str, dict[ResourceName, range]] = {}
        """By key, the resourceVersions at which each informer lacks a write. Lower ones follow an etcd restore."""

    @property
    def workers(self) -> int:
        """The number of keys that are reconciled concurrently. Override it to use more than one."""
        return 1

    def informer(self, resource: ResourceName) -> Informer:
        """Return the informer for a resource. Raises KeyError if the resource is not in `watches`."""
        return self._informers[resource]

    def reader(self, resource: ResourceName) -> Resource:
        """Return a handle that reads from the API server, bypassing the cache."""
        return self._client.resource(*resource[:3])

    def writer(self, resource: ResourceName) -> Resource:
        """Return a handle for writing a resource. Raises KeyError if the resource is not in `writes`."""
        if resource not in self.writes:
            raise KeyError(f"controller {self.name} cannot write {resource.plural}: add the resource to its `writes`")
        return self._client.resource(*resource[:3])

    async def reconcile(self, key: str) -> float | None:
        """Bring the object with this key (`namespace/name`) to its desired state. It may no longer exist.

        Return None when done, or a number of seconds after which to run again. Raise to be retried with backoff.
        """
        raise NotImplementedError

    def loops(self) -> tuple[Loop, ...]:
        """Return async functions to run beside the workers. They start once the caches sync and must not return."""
        return ()

    async def run(self) -> None:
        """Wait for the caches to sync, then run the workers and `loops` until cancelled."""
        await self._wait_for_caches()
        workers = run_workers(
            self.queue, self.reconcile, count=self.workers, name=self.name, report=self._report_access
        )
        tasks = [background.spawn(workers, self.name)]
        tasks += [background.spawn(_run_endless_loop(each), self.name) for each in self.loops()]
        try:
            await asyncio.gather(*tasks)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _wait_for_caches(self) -> None:
        for informer in self._informers.values():
            await informer.wait_synced()

    def _report_access(self, error: ApiError) -> bool:
        """Warn once if `error` is an API access problem, such as a missing permission, and return whether it is one.

        Such a problem would otherwise be logged for every key and every retry.
        """
        warnings = warnings_of(self._client)
        return warnings is not None and warnings.report(error, self.name) is not None

    def enqueue(self, obj: JsonObject) -> None:
        """Queue an object's key to be reconciled."""
        self.queue.add(meta.key(obj))

    def enqueue_changes(self, informer: Informer) -> None:
        """Queue an object's key whenever the informer sees the object added, updated or deleted."""
        informer.add_handler(added=self.enqueue, updated=lambda _old, new: self.enqueue(new), deleted=self.enqueue)

    def wrote(self, key: str, resource: ResourceName, obj: JsonObject) -> None:
        """Record that reconciling `key` wrote `obj`, so that `is_behind` can detect a stale cache."""
        version = meta.resource_version(obj)
        if version.isdecimal():
            cached = self._informers[resource].resource_version if resource in self._informers else ""
            first = int(cached) if cached.isdecimal() else 0
            self._written.setdefault(key, {})[resource] = range(first, int(version))

    def is_behind(self, key: str) -> bool:
        """Return whether an informer's cache is still missing a write that was made while reconciling `key`.

        Only writes that were reported to the `wrote` method count. resourceVersions are compared as numbers, which
        Kubernetes allows since 1.35 (KEP-5504).
        """
        for resource, stale_versions in self._written.get(key, {}).items():
            cached_version = self.informer(resource).resource_version
            if cached_version.isdecimal() and int(cached_version) in stale_versions:
                return True
        self._written.pop(key, None)
        return False


async def _run_endless_loop(loop: Loop) -> None:
    await loop()
    raise RuntimeError("a controller's background loop returned, but it must run until cancelled")


@background.owns_essential_tasks
async def run_controllers[C](
    context: Context[C],
    kinds: Sequence[type[Controller[C]]],
    started: Callable[[list[Controller[C]]], object] = lambda _controllers: None,
) -> None:
    """Run one instance of each controller class in `kinds`, until cancelled or until a controller crashes.

    An exception in `reconcile` only causes a retry. The controllers share the context's informers. Under leader
    election, create a new `Context` for each term, so that no cached state survives from the previous one. `started`
    is called with the new instances before they run, and may be async.
    """
    controllers = [kind(context) for kind in kinds]
    await callbacks.call(started, controllers)
    loop = asyncio.get_running_loop()
    tasks = [loop.create_task(_run_logging_crash(each), name=each.name) for each in controllers]
    tasks += [background.spawn(recorder.run(), "events") for recorder in context.recorders]
    context.informers.start()
    try:
        await asyncio.gather(*tasks)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await context.informers.stop()


async def _run_logging_crash[C](controller: Controller[C]) -> None:
    """Run a controller, and log and re-raise a crash so that the process restarts with a clean state."""
    try:
        await controller.run()
    except Exception:
        log.exception("controller failed", controller=controller.name)
        raise
