"""`Reconciler`, the base class that operator authors extend, and the declarations that go into it.

It combines controller-runtime's `builder` (For, Owns, Watches) with `controllerutil` (finalizers and controller
references). `argosy._sdk.operators.reconcile_loop` drives it. Everything that it touches is declared on the class, so
that its RBAC rules can be derived without running it.
"""

import asyncio
import functools
import hashlib
from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Self, cast, overload

import orjson

from argosy._base import logs
from argosy._base.callbacks import is_async
from argosy._base.errors import describe_error
from argosy._base.host import Clock
from argosy._base.well_known import MANAGED_BY_LABEL
from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.controllers.events import EventRecorder
from argosy._sdk.custom_resources import CustomResource
from argosy._sdk.operators import field_ownership, status
from argosy._sdk.operators.caches import Cached, ReconcilerCaches
from argosy._sdk.operators.resource_types import AnyObject, ResourceLike, as_dict, metadata_of
from argosy._sdk.operators.user_code import UserCode
from argosy._sdk.operators.watches import EventFilter, Watch, declared

if TYPE_CHECKING:
    from argosy._sdk.sync_client import SyncClient


class PermanentError(Exception):
    """Raise this from `reconcile` if a retry cannot help. The object is reconciled again when something changes."""


@dataclass(frozen=True)
class Permission:
    """An RBAC rule for requests that an operator makes through its client: `Permission("secrets", ["get"])`."""

    resource: ResourceLike
    verbs: Sequence[str]
    _: KW_ONLY
    subresource: str = ""
    names: Sequence[str] = ()
    """The only objects that the rule covers."""
    namespace: str = ""
    """The only namespace that the rule covers, in place of the operator's namespaces."""


@dataclass(frozen=True)
class Surroundings:
    """What the controller that runs a Reconciler provides to its methods."""

    operator_name: str
    caches: ReconcilerCaches
    user_code: UserCode
    events: EventRecorder
    clock: Clock

    def outline(self, obj: AnyObject) -> JsonObject:
        """Return the apiVersion, kind and metadata of a reconciled object."""
        type_ = self.caches.primary.type
        return {"apiVersion": type_.api_version, "kind": type_.kind, "metadata": meta.metadata(metadata_of(obj))}

    def owned_cache(self, obj: JsonObject) -> Cached:
        """Return the cache for an owned object. Raises PermanentError if its kind is not in `owns`."""
        for each in self.caches.owned:
            if (each.type.api_version, each.type.kind) == (obj.get("apiVersion"), obj.get("kind")):
                return each
        raise PermanentError(
            f"apiVersion {obj.get('apiVersion')} and kind {obj.get('kind')} are not in `owns` of "
            f"{self.caches.class_name}: correct them, or add the resource there"
        )


class _ClientForCaller:
    """Provides `Reconciler.client` in a class with plain handlers. Any other has an ordinary attribute."""

    def __get__(self, reconciler: Reconciler[Any] | None, _owner: type) -> Any:
        if reconciler is None:
            return self
        user_code = reconciler._surroundings.user_code
        if asyncio._get_running_loop() is not None and any(map(is_async, reconciler._handler_methods())):
            return user_code.client
        return user_code.sync_client()


class Reconciler[T: AnyObject]:
    """Keeps the objects of one resource in their desired state. Subclass it and pass the class to an `Operator`.

    Objects of a `CustomResource` class arrive as its instances, and all others as dictionaries. Instances have the
    attributes `client`, `config` (from the `Operator`) and `log`, which an `__init__` without arguments can use. A
    new instance is created each time the replica becomes the leader.

    `reconcile` and `finalize` may be plain `def` methods, which run in threads. There, `client` is a `SyncClient`,
    and `apply` and `delete` need no `await`.
    """

    resource: ClassVar[ResourceLike]
    """The resource to reconcile."""
    labels: ClassVar[str] = ""
    """A label selector that limits which objects are reconciled."""
    owns: ClassVar[tuple[ResourceLike | Watch, ...]] = ()
    """The resources that `apply` writes. A change to an owned object reconciles its owner."""
    watches: ClassVar[tuple[ResourceLike | Watch, ...]] = ()
    """Other resources to cache and to react to."""
    permissions: ClassVar[tuple[Permission, ...]] = ()
    """The RBAC rules for requests made through `client`. Those for everything else are derived."""
    finalizer: ClassVar[str] = ""
    """A name such as `example.com/cleanup`. If it is set, objects are not deleted until `finalize` has succeeded."""
    former_finalizers: ClassVar[tuple[str, ...]] = ()
    """The finalizers of earlier versions. They are replaced with `finalizer`, or removed if there is none."""
    finalize_unselected: ClassVar[bool] = False
    """Whether `finalize` also runs for a live object that stops matching `labels`, which then loses its data."""
    event_filter: ClassVar[EventFilter | None] = None
    """A function of the old and the new object, such as `generation_changed`, that returns False to ignore an update.
    Creations, deletions and changes to finalizers are never ignored.
    """
    resync_period_s: ClassVar[float | None] = None
    """The longest time between two reconciles of an object, for noticing changes outside the cluster."""
    reconcile_timeout_s: ClassVar[float | None] = None
    """The time after which `reconcile` or `finalize` is cancelled and retried. The retry waits for its threads."""
    workers: ClassVar[int] = 16
    """The number of objects that are reconciled concurrently. No object is reconciled twice at the same time."""

    client: Client = cast(Client, _ClientForCaller())
    config: Any
    log: logs.Log
    _surroundings: Surroundings

    @classmethod
    def _create(cls, surroundings: Surroundings, config: Any, log: logs.Log) -> Self:
        """Create an instance of this Reconciler class for a controller to run.

        `client`, `config` and `log` are set before `__init__` is called, so a subclass's `__init__` can use them
        without taking arguments.
        """
        self = cls.__new__(cls)
        self._surroundings = surroundings
        self.config = config
        self.log = log
        if all(map(is_async, self._handler_methods())):
            self.client = surroundings.user_code.client
        else:
            # The caches and the client belong to the event loop.
            for name in ("get", "owned", "list", "apply", "delete", "event"):
                if getattr(cls, name) is getattr(Reconciler, name):
                    setattr(self, name, functools.partial(surroundings.user_code.call_in_loop, getattr(self, name)))
        cls.__init__(self)
        return self

    def _handler_methods(self) -> Sequence[Callable[..., Any]]:
        return (self.reconcile, self.finalize) if self.finalizer else (self.reconcile,)

    async def reconcile(self, obj: T, /) -> float | None:
        """Bring the actual state in line with an object's spec. This is not called once the object is being deleted.

        Changes to the object's `status` are saved afterwards, even if this raises; other changes are discarded.
        Return a number of seconds after which to run again, or None. Raise to be retried with backoff.
        """
        raise NotImplementedError

    async def finalize(self, obj: T, /) -> float | None:
        """Clean up after an object that is being deleted, even if it has left the selector. This needs `finalizer`.

        It may run more than once. Return None to remove the finalizer, or the seconds after which to run again.
        """
        raise NotImplementedError

    @overload
    def get[R: CustomResource](self, resource: type[R], name: str, namespace: str = "") -> R | None: ...
    @overload
    def get(self, resource: ResourceLike, name: str, namespace: str = "") -> Any: ...
    def get(self, resource: ResourceLike, name: str, namespace: str = "") -> Any:
        """Return a copy of a cached object, or None. The resource must be declared on this class."""
        cached = self._surroundings.caches.of(resource)
        if cached[0].type.namespaced and not namespace:
            raise ValueError(f"{cached[0].type} are namespaced, so pass the namespace of {name!r}")
        for each in cached:
            if (found := each.informer.get(each.key(namespace, name))) is not None:
                return each.type.copy(found)
        return None

    def owned(self, owner: T, resource: ResourceLike) -> list[Any]:
        """Return copies of the cached objects of a resource that `owner` controls."""
        uid = meta.uid(metadata_of(owner))
        cached = self._surroundings.caches.of(resource, owned=True)[0]
        found = cached.informer.by_owner(uid)
        return [cached.type.copy_leniently(obj) for obj in found if (meta.controller_of(obj) or {}).get("uid") == uid]

    def list(self, resource: ResourceLike, namespace: str = "") -> list[Any]:
        """Return copies of the cached objects of a resource, by default in all watched namespaces.

        One object that does not match its class must not fail every caller, so its invalid values stay as stored.
        """
        cached = self._surroundings.caches.of(resource)
        space = namespace if cached[0].type.namespaced else ""
        found: dict[str, Any] = {}
        for each in cached:
            type_ = each.type if each.watch.metadata_only else cached[0].type
            for obj in each.informer.list(space):
                if meta.key(obj) not in found:
                    found[meta.key(obj)] = type_.copy_leniently(obj)
        return [*found.values()]

    async def apply(self, owner: T, obj: AnyObject, *, adopt: bool = False) -> JsonObject:
        """Create or update an object that `owner` controls, with server-side apply, and return it as stored.

        Its kind must be in `owns`, and its namespace defaults to the owner's. It is deleted with its owner. No
        request is sent if only its status or other people's metadata changed since the last call. Raises
        PermanentError if the object exists and belongs to someone else; with `adopt`, one that has no controller is
        taken over, and so are the applied fields: dropping one later removes it, even if someone else created it.
        """
        surroundings = self._surroundings
        body = as_dict(obj)
        cached = surroundings.owned_cache(body)
        parent = surroundings.outline(owner)
        body = _controlled(body, parent, cached.type.namespaced, surroundings.operator_name)
        body = field_ownership.without_string_data(body)
        key = meta.key(body)
        existing = cached.informer.get(key)
        if existing is not None and cached.applied.get(key) == _digest(body, existing):
            return meta.copy_object(existing)
        if existing is None and cached.watch.labels:
            existing = await cached.read(key)
        if existing is not None and not meta.is_controlled_by(existing, parent):
            try:
                await self._check_takeover(cached, existing, parent, adopt)
            except PermanentError as error:
                if cached.informer.get(key) is None:  # Its deletion would go unseen, so only retries can notice it.
                    raise RuntimeError(describe_error(error)) from None
                cached.blocking.setdefault(key, set()).add(meta.key(parent))
                raise
        stored = await cached.handle.apply(body, field_manager=surroundings.operator_name, force=True)
        if adopt and (patch := field_ownership.sole_ownership_patch(stored, surroundings.operator_name)):
            stored = await cached.handle.patch(meta.name(stored), patch, namespace=meta.namespace(stored))
        if not cached.watch.metadata_only:  # Metadata cannot show whether the rest has drifted.
            cached.applied[key] = _digest(body, stored)
        return stored

    async def _check_takeover(self, cached: Cached, existing: JsonObject, parent: JsonObject, adopt: bool) -> None:
        """Check that `parent` may become the controller of the object `existing`, which it does not control yet.

        Raises PermanentError if the object belongs to someone else, and ApiError 409 if `parent` has been deleted or
        replaced.
        """
        said, controller = f"{cached.type.kind} {meta.key(existing)} already exists", meta.controller_of(existing)
        if controller is None:
            if not adopt and meta.labels(existing).get(MANAGED_BY_LABEL) != self._surroundings.operator_name:
                raise PermanentError(f"{said} and was not created by this operator: delete it or use another name")
        elif (controller.get("kind"), controller.get("name")) != (parent["kind"], meta.name(parent)):
            raise PermanentError(f"{said} and is controlled by {controller.get('kind')} {controller.get('name')}")
        # The owner was recreated. A cache may still show its predecessor, which must not take the object back.
        elif meta.uid(await self._surroundings.caches.primary.read(meta.key(parent)) or {}) != meta.uid(parent):
            raise errors.status_error(409, "Conflict", f"{said} and belongs to a newer {parent['kind']}")

    async def delete(self, obj: AnyObject) -> None:
        """Delete an owned object, unless it is already gone or was replaced by another with the same name."""
        body = as_dict(obj)
        cached = self._surroundings.owned_cache(body)
        try:
            await cached.handle.delete(
                meta.name(body), namespace=meta.namespace(body), uid=meta.uid(body), propagation="Background"
            )
        except errors.ApiError as error:
            if error.code not in (404, 409):
                raise
            # A conflict that the UID did not cause must be retried, so check what is there now.
            found = await cached.read(meta.key(body))
            if found is not None and meta.uid(body) in ("", meta.uid(found)):
                raise

    def set_condition(self, obj: T, type_: str, value: bool | None, reason: str, message: str = "") -> None:
        """Set a condition in the object's status. `value` is None for Unknown, and `reason` is a CamelCase word.

        The condition records the object's generation, and lastTransitionTime changes only with the value.
        """
        status.set_condition(obj, type_, value, reason, message, self._surroundings.clock.now())

    def event(self, obj: T, reason: str, message: str, *, warning: bool = False) -> None:
        """Record a Kubernetes Event about the object, without waiting for it to be written."""
        about = self._surroundings.outline(obj)
        self._surroundings.events.event(about, "Warning" if warning else "Normal", reason, message)


class SyncReconciler[T: AnyObject](Reconciler[T]):
    """A `Reconciler` with the types for plain `def` handlers. Only type checkers see a difference."""

    if TYPE_CHECKING:
        client: SyncClient  # type: ignore[assignment]
        reconcile: Any
        finalize: Any
        apply: Callable[..., JsonObject]  # type: ignore[assignment]
        delete: Callable[[AnyObject], None]  # type: ignore[assignment]


def all_watches(reconciler: type[Reconciler[Any]]) -> list[Watch]:
    """Return everything that a reconciler watches, starting with the resource that it reconciles."""
    own = Watch(reconciler.resource, labels=reconciler.labels, event_filter=reconciler.event_filter)
    return [own, *declared(reconciler.owns), *declared(reconciler.watches)]


def _digest(applied: JsonObject, stored: JsonObject) -> bytes:
    """Return a digest of an applied object and of those parts of the stored one that applying it can change."""
    ours, metadata = meta.metadata(applied), meta.metadata(stored)
    relevant = {name: value for name, value in stored.items() if name != "status" or name in applied}
    relevant["metadata"] = {name: metadata.get(name) for name in ("uid", *ours)}
    for name in ("labels", "annotations"):
        relevant["metadata"][name] = {key: (metadata.get(name) or {}).get(key) for key in ours.get(name) or ()}
    return hashlib.blake2b(orjson.dumps((applied, relevant), option=orjson.OPT_SORT_KEYS), digest_size=16).digest()


def _controlled(obj: JsonObject, owner: JsonObject, namespaced: bool, operator_name: str) -> JsonObject:
    """Return the object to apply: `obj` with a namespace, a controller reference and the managed-by label."""
    said, space = f"{obj['kind']} {meta.name(obj)}", meta.namespace(obj) or meta.namespace(owner)
    if not meta.name(obj):
        raise PermanentError(f"the {obj['kind']} to apply needs metadata.name; server-side apply cannot generate one")
    if meta.namespace(owner) and (not namespaced or space != meta.namespace(owner)):
        raise PermanentError(
            f"{said} cannot be owned by {owner['kind']} {meta.key(owner)} from outside its namespace"
        )
    if namespaced and not space:
        raise PermanentError(f"{said} needs metadata.namespace, because its owner is cluster-scoped")
    others = [each for each in meta.owner_references(obj) if each.get("uid") != meta.uid(owner)]
    metadata = {
        **meta.metadata(obj),
        **({"namespace": space} if namespaced else {}),
        "labels": {MANAGED_BY_LABEL: operator_name, **meta.labels(obj)},
        "ownerReferences": [*others, meta.owner_reference(owner)],
    }
    return {**obj, "metadata": metadata}
