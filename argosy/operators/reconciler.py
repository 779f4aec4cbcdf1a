"""`Reconciler`, the base class that operator authors extend, and the declarations that go into it.

It combines controller-runtime's `builder` (For, Owns, Watches) with `controllerutil` (finalizers and controller
references). `argosy.operators.reconcile_loop` drives it. Everything that it touches is declared on the class, so that
its RBAC rules can be derived without running it.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Final, Generic, Self, TypeVar, overload

import orjson

from argosy import logs
from argosy.base.errors import describe_error
from argosy.client import Client
from argosy.custom_resources import CustomResource
from argosy.objects import errors, meta
from argosy.objects.types import JsonObject
from argosy.operators import status
from argosy.operators.resource_types import AnyObject, ResourceLike, as_dict, metadata_of

if TYPE_CHECKING:
    from argosy.operators.reconcile_loop import Cached, ReconcileLoop

T = TypeVar("T", bound=AnyObject)
R = TypeVar("R", bound=CustomResource)

MANAGED_BY: Final = "app.kubernetes.io/managed-by"


class PermanentError(Exception):
    """Raise this from `reconcile` if a retry cannot help. The object is reconciled again when something changes."""


@dataclass(frozen=True)
class Watch:
    """A resource that a `Reconciler` caches, and how its changes map to the objects to reconcile.

    Without `references` or `keys`, the resource is only cached, for `Reconciler.get` and `Reconciler.list`.
    """

    resource: ResourceLike
    _: KW_ONLY
    references: Callable[[Any], Iterable[str | None] | str | None] | None = None
    """A function from a reconciled object to the names of the watched objects that it uses. A name is in the
    reconciled object's namespace unless it is written as `namespace/name`.
    """
    keys: Callable[[Any, Any], Iterable[str]] | None = None
    """A function from the reconciler and a changed object to the keys (`namespace/name`) to reconcile."""
    labels: str = ""
    """A label selector that limits which objects are cached."""
    namespace: str = ""
    """The only namespace to watch, in place of the operator's namespaces."""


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


class Reconciler(Generic[T]):
    """Keeps the objects of one resource in their desired state. Subclass it and pass the class to an `Operator`.

    Objects of a `CustomResource` class arrive as its instances, and all others as dictionaries. Instances have the
    attributes `client`, `config` (from the `Operator`) and `log`, which an `__init__` without arguments can use. A
    new instance is created each time the replica becomes the leader.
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
    workers: ClassVar[int] = 16
    """The number of objects that are reconciled concurrently. No object is reconciled twice at the same time."""

    client: Client
    config: Any
    log: logs.Log
    _loop: ReconcileLoop

    @classmethod
    def _create(cls, loop: ReconcileLoop) -> Self:
        """Create an instance of this Reconciler class for the controller `loop` to run.

        `client`, `config` and `log` are set before `__init__` is called, so a subclass's `__init__` can use them
        without taking arguments.
        """
        self = cls.__new__(cls)
        self._loop, self.client, self.config, self.log = loop, loop.client, loop.config, logs.get(loop.name)
        cls.__init__(self)
        return self

    async def reconcile(self, obj: T, /) -> float | None:
        """Bring the actual state in line with an object's spec. This is not called once the object is being deleted.

        Changes to the object's `status` are saved afterwards, even if this raises; other changes are discarded.
        Return a number of seconds after which to run again, or None. Raise to be retried with backoff.
        """
        raise NotImplementedError

    async def finalize(self, obj: T, /) -> float | None:
        """Clean up after an object that is being deleted. This may run more than once, and needs `finalizer`.

        Return None to let the deletion finish, or a number of seconds after which to run again.
        """
        raise NotImplementedError

    @overload
    def get(self, resource: type[R], name: str, namespace: str = "") -> R | None: ...
    @overload
    def get(self, resource: ResourceLike, name: str, namespace: str = "") -> Any: ...
    def get(self, resource: ResourceLike, name: str, namespace: str = "") -> Any:
        """Return a copy of a cached object, or None. The resource must be declared on this class."""
        cached = self._loop.cached(resource)
        if cached[0].type.namespaced and not namespace:
            raise ValueError(f"{cached[0].type} are namespaced, so pass the namespace of {name!r}")
        for each in cached:
            if (found := each.informer.get(each.key(namespace, name))) is not None:
                return each.type.copy(found)
        return None

    def owned(self, owner: T, resource: ResourceLike) -> list[Any]:
        """Return copies of the cached objects of a resource that `owner` controls."""
        uid = meta.uid(metadata_of(owner))
        cached = self._loop.cached(resource, owned=True)[0]
        found = cached.informer.by_owner(uid)
        return [cached.type.copy(obj) for obj in found if (meta.controller_of(obj) or {}).get("uid") == uid]

    def list(self, resource: ResourceLike, namespace: str = "") -> list[Any]:
        """Return copies of the cached objects of a resource, by default in all watched namespaces."""
        cached = self._loop.cached(resource)
        space = namespace if cached[0].type.namespaced else ""
        found = {meta.key(obj): obj for each in cached for obj in each.informer.list(space)}
        return [cached[0].type.copy(obj) for obj in found.values()]

    async def apply(self, owner: T, obj: AnyObject, *, adopt: bool = False) -> JsonObject:
        """Create or update an object that `owner` controls, with server-side apply, and return it as stored.

        Its kind must be in `owns`, and its namespace defaults to the owner's. It is deleted with its owner. No
        request is sent if only its status or other people's metadata changed since the last call. Raises
        PermanentError if the object exists and belongs to someone else; with `adopt`, one that has no controller is
        taken over.
        """
        loop, body = self._loop, as_dict(obj)
        cached = loop.owned_kind(str(body.get("apiVersion")), str(body.get("kind")))
        parent = {**loop.type_meta, "metadata": meta.metadata(metadata_of(owner))}
        body = _controlled(body, parent, cached.type.namespaced, loop.operator_name)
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
        stored = await cached.handle.apply(body, field_manager=loop.operator_name, force=True)
        cached.applied[key] = _digest(body, stored)
        return stored

    async def _check_takeover(self, cached: Cached, existing: JsonObject, parent: JsonObject, adopt: bool) -> None:
        """Check that `parent` may become the controller of the object `existing`, which it does not control yet.

        Raises PermanentError if the object belongs to someone else, and ApiError 409 if `parent` has been deleted or
        replaced.
        """
        said, controller = f"{cached.type.kind} {meta.key(existing)} already exists", meta.controller_of(existing)
        if controller is None:
            if not adopt and meta.labels(existing).get(MANAGED_BY) != self._loop.operator_name:
                raise PermanentError(f"{said} and was not created by this operator: delete it or use another name")
        elif (controller.get("kind"), controller.get("name")) != (parent["kind"], meta.name(parent)):
            raise PermanentError(f"{said} and is controlled by {controller.get('kind')} {controller.get('name')}")
        # The owner was recreated. A cache may still show its predecessor, which must not take the object back.
        elif meta.uid(await self._loop.primary.read(meta.key(parent)) or {}) != meta.uid(parent):
            raise errors.status_error(409, "Conflict", f"{said} and belongs to a newer {parent['kind']}")

    async def delete(self, obj: AnyObject) -> None:
        """Delete an owned object, unless it is already gone or was replaced by another with the same name."""
        body = as_dict(obj)
        cached = self._loop.owned_kind(str(body.get("apiVersion")), str(body.get("kind")))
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
        status.set_condition(obj, type_, value, reason, message, self._loop.host.clock.now())

    def event(self, obj: T, reason: str, message: str, *, warning: bool = False) -> None:
        """Record a Kubernetes Event about the object, without waiting for it to be written."""
        about = {**self._loop.type_meta, "metadata": meta.metadata(metadata_of(obj))}
        self._loop.events.event(about, "Warning" if warning else "Normal", reason, message)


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
        "labels": {MANAGED_BY: operator_name, **meta.labels(obj)},
        "ownerReferences": [*others, meta.owner_reference(owner)],
    }
    return {**obj, "metadata": metadata}
