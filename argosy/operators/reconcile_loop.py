"""The controller that drives a `Reconciler`: it queues keys, manages the finalizer and saves the status.

Every write to the reconciled object carries its resourceVersion, so a decision made on a stale cache is rejected and
made again. The one step that cannot be guarded that way, `finalize`, is preceded by a read from the API server.
"""

from __future__ import annotations

import contextlib
import inspect
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, ClassVar, Final

from argosy import logs
from argosy.base.errors import describe_error
from argosy.client import Resource
from argosy.controller import Context, Controller
from argosy.informer import Informer
from argosy.objects import meta, names, selectors
from argosy.objects.errors import ApiError
from argosy.objects.merge_patch import apply_merge_patch
from argosy.objects.types import JsonObject
from argosy.operators import status
from argosy.operators.caches import OperatorInformers
from argosy.operators.merge_patch import changes
from argosy.operators.reconciler import PermanentError, Reconciler, Watch
from argosy.operators.resource_types import ResourceLike, ResourceType, resolve
from argosy.work_queue import WorkQueue

log = logs.get("argosy.operator")

MAX_BACKOFF_S: Final = 60.0
PAUSE_S: Final = 0.25
"""The interval that limits a reconciler whose every run changes the status, and so triggers the next run."""


@dataclass
class Cached:
    """One resource that a Reconciler reconciles, owns or watches, with its informer and API handle."""

    watch: Watch
    type: ResourceType
    informer: Informer
    handle: Resource
    applied: dict[str, bytes] = field(default_factory=dict)
    """For each owned object, a digest of what was last applied and of the object that resulted."""
    blocking: dict[str, set[str]] = field(default_factory=dict)
    """For each foreign object that `apply` refused to overwrite, the keys to reconcile when it is deleted."""

    def key(self, namespace: str, name: str) -> str:
        """Return an object's cache key: `namespace/name`, or only the name if the resource is cluster-scoped."""
        return f"{namespace}/{name}" if self.type.namespaced else name

    async def read(self, key: str) -> JsonObject | None:
        """Read an object from the API server, or return None if it does not exist."""
        namespace, name = meta.split_key(key)
        try:
            return await self.handle.get(name, namespace=namespace)
        except ApiError as error:
            if error.code != 404:
                raise
            return None


def declared(entries: Iterable[ResourceLike | Watch]) -> list[Watch]:
    """Convert the entries of a Reconciler's `owns` or `watches` attribute to a list of Watch objects."""
    return [each if isinstance(each, Watch) else Watch(each) for each in entries]


def all_watches(reconciler: type[Reconciler[Any]]) -> list[Watch]:
    """Return everything that a reconciler watches, starting with the resource that it reconciles."""
    own = Watch(reconciler.resource, labels=reconciler.labels)
    return [own, *declared(reconciler.owns), *declared(reconciler.watches)]


def check(reconciler: type[Reconciler[Any]]) -> None:
    """Raise ValueError for a mistake in a reconciler's class, so that it is reported before anything runs."""
    try:
        if not hasattr(reconciler, "resource"):
            raise ValueError("set `resource` to the resource that it reconciles")
        for name in ("owns", "watches", "permissions"):
            if type(getattr(reconciler, name)) not in (tuple, list):
                raise ValueError(f"`{name}` must be a tuple; one with a single item needs a trailing comma")
        for name in ("reconcile", *(("finalize",) if reconciler.finalizer else ())):
            method = getattr(reconciler, name)
            if method is getattr(Reconciler, name) or not inspect.iscoroutinefunction(method):
                raise ValueError(f"define `async def {name}(self, obj)`")
        if reconciler.finalize is not Reconciler.finalize and not reconciler.finalizer:
            raise ValueError("`finalize` is only called if `finalizer` is set to a name such as example.com/cleanup")
        if reconciler.finalizer and names.check_qualified_name(reconciler.finalizer):
            raise ValueError(f"{reconciler.finalizer!r} is not a finalizer name such as example.com/cleanup")
        if reconciler.workers < 1:
            raise ValueError("`workers` must be at least 1")
        for watch in all_watches(reconciler):
            resolve(watch.resource)
            selectors.parse(watch.labels)
            if watch.keys is not None and len(inspect.signature(watch.keys).parameters) < 2:
                raise ValueError("the `keys` function of a Watch takes the reconciler and the changed object")
    except (ValueError, ApiError) as error:
        raise ValueError(f"{reconciler.__name__}: {error}") from None


class ReconcileLoop(Controller[Any]):
    """The Controller that runs one Reconciler. `controller_for` creates a subclass for each Reconciler class."""

    watches = writes = ()
    reconciler_class: ClassVar[type[Reconciler[Any]]]
    operator_name: ClassVar[str]

    def __init__(self, context: Context[Any]) -> None:
        super().__init__(context)
        assert isinstance(context.informers, OperatorInformers)
        self.queue = WorkQueue(max_s=MAX_BACKOFF_S, pause_s=PAUSE_S, clock=context.host.clock)
        self.client = context.client
        self._all = [self._cache(context.informers, watch) for watch in all_watches(self.reconciler_class)]
        self.primary, self._owned = self._all[0], self._all[1 : 1 + len(self.reconciler_class.owns)]
        self.type_meta = {"apiVersion": self.primary.type.api_version, "kind": self.primary.type.kind}
        self._resolved: dict[ResourceLike, tuple[str, ...]] = {}
        self._ahead: dict[str, tuple[set[str], JsonObject]] = {}
        """For each object whose cache lacks this loop's writes, the replaced resourceVersions and the last result."""
        self.terminal_errors = 0
        self._reconciler = self.reconciler_class._create(self)
        self.enqueue_changes(self.primary.informer)
        # In a long queue, waiting for the key's next run would keep a second copy of every written object.
        self.primary.informer.add_handler(updated=lambda _old, new: self._drop_outdated_write(meta.key(new)))
        for each in self._owned:
            self._follow_owned(each)
        for number, each in enumerate(self._all[1:]):
            self._follow_mapped(each, f"{self.name}/{number}")
            # An object that was created and deleted while its watch was broken causes no event.
            each.informer.on_relist(self._enqueue_all)

    @property
    def workers(self) -> int:
        """The number of objects that are reconciled concurrently, as set on the Reconciler class."""
        return self.reconciler_class.workers

    def _cache(self, informers: OperatorInformers, watch: Watch) -> Cached:
        own = resolve(watch.resource)
        found = informers.type_of(own.name)
        type_ = ResourceType(own.name, found.kind, found.namespaced, own.model, own.is_builtin)
        namespace = watch.namespace if type_.namespaced else ""
        informer = informers.informer(*own.name[:3], namespace=namespace, labels=watch.labels, fields=own.name.fields)
        return Cached(watch, type_, informer, self.client.resource(*own.name[:3]))

    def cached(self, resource: ResourceLike, *, owned: bool = False) -> list[Cached]:
        """Return the Reconciler's caches of a resource, one for each time that it declares the resource.

        With `owned`, only the entries of `owns` count. Raises ValueError if there is none.
        """
        if resource not in self._resolved:
            self._resolved[resource] = resolve(resource).name[:3]
        wanted = self._resolved[resource]
        found = [each for each in (self._owned if owned else self._all) if each.type.name[:3] == wanted]
        if not found:
            where = "`owns`" if owned else "`watches`"
            raise ValueError(f"{wanted[2]} are not cached: add them to {where} of {self.reconciler_class.__name__}")
        return found

    def owned_kind(self, api_version: str, kind: str) -> Cached:
        """Return the cache for owned objects of a kind. Raises PermanentError if the kind is not in `owns`."""
        for each in self._owned:
            if (each.type.api_version, each.type.kind) == (api_version, kind):
                return each
        raise PermanentError(
            f"apiVersion {api_version} and kind {kind} are not in `owns` of {self.reconciler_class.__name__}: "
            "correct them, or add the resource there"
        )

    async def run(self) -> None:
        """Wait for all of the Reconciler's informers to sync, then process the work queue until cancelled."""
        for each in self._all:
            await each.informer.wait_synced()
        log.info("controller started", controller=self.name, resource=self.primary.type)
        await super().run()

    def _enqueue_all(self) -> None:
        for key in self.primary.informer.keys():  # noqa: SIM118  # an informer is not a mapping
            self.queue.add(key)

    def _follow_owned(self, cached: Cached) -> None:
        def enqueue_owner(obj: JsonObject) -> None:
            owner = meta.controller_of(obj) or {}
            group = str(owner.get("apiVersion", "")).rpartition("/")[0]
            if (group, owner.get("kind")) == (self.primary.type.name.group, self.primary.type.kind):
                self.queue.add(self.primary.key(meta.namespace(obj), owner["name"]))

        def forget(obj: JsonObject) -> None:
            cached.applied.pop(meta.key(obj), None)
            for key in cached.blocking.pop(meta.key(obj), ()):
                self.queue.add(key)

        _on_change(cached.informer, enqueue_owner)
        cached.informer.add_handler(deleted=forget)

    def _follow_mapped(self, cached: Cached, index: str) -> None:
        references, keys, primary = cached.watch.references, cached.watch.keys, self.primary

        def referenced_keys(obj: JsonObject) -> list[str]:
            assert references is not None
            try:
                found = references(primary.type.decode(obj)) or ()
                listed = [name for name in ((found,) if isinstance(found, str) else found) if name]
            except Exception:  # An index function that raises would break the cache for all objects.
                log.exception("a `references` function failed", controller=self.name, key=meta.key(obj))
                return []
            return [name if "/" in name else cached.key(meta.namespace(obj), name) for name in listed]

        def enqueue_mapped(obj: JsonObject) -> None:
            if references is not None:
                for each in primary.informer.by_index(index, meta.key(obj)):
                    self.enqueue(each)
            if keys is not None:
                for key in keys(self._reconciler, cached.type.copy(obj)):
                    self.queue.add(key)

        if references is not None:
            primary.informer.add_index(index, referenced_keys)
        if references is not None or keys is not None:
            _on_change(cached.informer, enqueue_mapped)

    def _current(self, key: str) -> JsonObject | None:
        """Return the newest known version of the object to reconcile, or None if it does not exist.

        This is normally the informer's cached copy. If the cache has not yet seen this controller's last write to the
        object, it is the result of that write.
        """
        self._drop_outdated_write(key)
        return self._ahead[key][1] if key in self._ahead else self.primary.informer.get(key)

    def _drop_outdated_write(self, key: str) -> None:
        """Forget the result of this controller's last write to an object, if the cache has caught up with it."""
        ahead = self._ahead.get(key)
        if ahead is not None and meta.resource_version(self.primary.informer.get(key) or {}) not in ahead[0]:
            del self._ahead[key]

    async def reconcile(self, key: str) -> float | None:
        """Call the Reconciler's `reconcile` for the object with this key, or its `finalize` if it is being deleted.

        The Reconciler's finalizer, if it has one, is added before the first `reconcile`, and `finalize` runs only
        while the object has it. Return the seconds after which to run again, or None.
        """
        obj, finalizer = self._current(key), self.reconciler_class.finalizer
        if obj is None:
            return None
        if meta.is_deleting(obj):
            return await self._finalize(obj) if finalizer in meta.finalizers(obj) else None
        if finalizer and finalizer not in meta.finalizers(obj):
            obj = await self._patch(obj, {"metadata": {"finalizers": [*meta.finalizers(obj), finalizer]}})
            if obj is None:
                return None
        return await self._call(obj, finalizing=False)

    async def _finalize(self, cached: JsonObject) -> float | None:
        obj = await self.primary.read(meta.key(cached))
        if obj is None or not meta.is_deleting(obj) or self.reconciler_class.finalizer not in meta.finalizers(obj):
            return None
        return await self._call(obj, finalizing=True)

    async def _call(self, obj: JsonObject, *, finalizing: bool) -> float | None:
        """Call the Reconciler's `reconcile` (or `finalize`, if `finalizing`) on a copy of `obj`, and save status
        changes.

        Remove the finalizer once `finalize` is done. Return the seconds after which to run again, or None.
        """
        try:
            copy = self.primary.type.copy(obj)
        except ValueError as error:
            self._give_up(obj, f"the object does not match its class: {error}")
            return None
        if not self.primary.type.is_builtin:  # Some built-in kinds have no status.
            status.prepare(copy)
        before = status.of(copy)
        try:
            again_s = await (self._reconciler.finalize if finalizing else self._reconciler.reconcile)(copy)
        except PermanentError as error:
            status.mark_observed(copy)
            await self._save_status(obj, before, status.of(copy))
            self._give_up(obj, describe_error(error))
            return None
        except Exception as error:
            if not isinstance(error, ApiError) or error.code in (400, 403, 422):
                self.events.event(obj, "Warning", "ReconcileFailed", describe_error(error))
            if status.of(copy) != before:
                with contextlib.suppress(ApiError):  # The first error is the one to report, and causes a retry.
                    await self._save_status(obj, before, status.of(copy))
            raise
        if again_s is not None and (isinstance(again_s, bool) or not isinstance(again_s, int | float)):
            raise TypeError(f"a reconciler must return None or a number of seconds, not {again_s!r}")
        if finalizing and again_s is None:
            kept = [each for each in meta.finalizers(obj) if each != self.reconciler_class.finalizer]
            await self._patch(obj, {"metadata": {"finalizers": kept}})
            return None
        status.mark_observed(copy)
        await self._save_status(obj, before, status.of(copy))
        return again_s

    def _give_up(self, obj: JsonObject, message: str) -> None:
        self.terminal_errors += 1
        log.warning("reconcile failed and is not retried", controller=self.name, key=meta.key(obj), error=message)
        self.events.event(obj, "Warning", "ReconcileFailed", message)

    async def _save_status(self, obj: JsonObject, before: JsonObject, after: JsonObject) -> None:
        stored = meta.status(obj)
        if after == stored:
            return
        # Fields that the class does not declare are not in `before`, so they are left alone.
        wanted = apply_merge_patch(apply_merge_patch(stored, changes(before, after)), after)
        if patch := changes(stored, wanted):
            await self._patch(obj, {"status": patch}, subresource="status")

    async def _patch(self, obj: JsonObject, patch: JsonObject, subresource: str = "") -> JsonObject | None:
        """Apply a merge patch to the reconciled object `obj`, with its resourceVersion as a precondition.

        Return the updated object, or None if it no longer exists. Raises ApiError 409 if it has changed on the
        server.
        """
        key, version = meta.key(obj), meta.resource_version(obj)
        body = {**patch, "metadata": {**patch.get("metadata", {}), "resourceVersion": version}}
        try:
            written = await self.primary.handle.patch(
                meta.name(obj), body, namespace=meta.namespace(obj), subresource=subresource
            )
        except ApiError as error:
            if error.code != 404:
                raise
            if await self.primary.read(key) is None:
                return None
            if subresource:
                error.status["message"] += f": check that {self.primary.type} has the status subresource"
            raise
        replaced = {version, *self._ahead.get(key, ((),))[0]}
        cached = self.primary.informer.get(key)
        if meta.resource_version(written) != version and meta.resource_version(cached or {}) in replaced:
            self._ahead[key] = replaced, written
        return written


def _on_change(informer: Informer, callback: Callable[[JsonObject], None]) -> None:
    """Call `callback` for every change, with both the old and the new object, as they may map to different keys."""

    def updated(old: JsonObject, new: JsonObject) -> None:
        callback(old)
        callback(new)

    informer.add_handler(added=callback, updated=updated, deleted=callback)


def controller_for(reconciler: type[Reconciler[Any]], operator_name: str) -> type[ReconcileLoop]:
    """Return the controller class that runs a reconciler. It is named after the reconciler's class."""
    attributes = {
        "name": reconciler.__name__.lower(),
        "event_source": operator_name,
        "operator_name": operator_name,
        "reconciler_class": reconciler,
    }
    return type(reconciler.__name__, (ReconcileLoop,), attributes)
