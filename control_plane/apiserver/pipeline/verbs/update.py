"""The update verb, and the read-modify-write loop that retries on conflicts.

PUT, all patches, and writes to status and other subresources go through `guaranteed_update`. etcd compares the
revision that was read, so no locks are needed and no write is lost.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, Operation
from argosy.control_plane.apiserver.pipeline.verbs import body, field_managers
from argosy.control_plane.apiserver.pipeline.verbs.context import (
    Context,
    Encoding,
    answer,
    encode_for_storage,
    entry_after_write,
    not_found,
    put,
    view,
)
from argosy.control_plane.apiserver.pipeline.verbs.create import create_object
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.request import ObjectAnswer, PatchType, Request
from argosy.control_plane.apiserver.state.resources import ServedResource
from argosy.control_plane.apiserver.state.storage.store import NO_CLAIMS, Changed, Claims, ClaimTaken
from argosy.control_plane.apiserver.types import offload
from argosy.control_plane.apiserver.types.schema import metadata
from argosy.kinds.kind import Kind
from argosy.kinds.pod.pod import POD
from argosy.kinds.pod.strategy import drop_unreleased
from argosy.objects import errors, meta
from argosy.objects.errors import FieldError
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

MAX_ATTEMPTS: Final = 64
"""The maximum attempts of a conflicting write. Upstream has no limit, but a client times out long before this one."""

Build = Callable[[Entry], Awaitable[JsonObject]]
"""A function that builds the validated new object, in the storage version, from the current entry.
The caller may modify the result.
"""


async def update(context: Context, request: Request) -> ObjectAnswer:
    """Handle a PUT of an object or its status. Raises ApiError if the request fails."""
    served = request.served
    first = [await _read_object(context, request)]

    async def replace(old: Entry) -> JsonObject:
        # The rare retry decodes the body again, which saves the common case a copy.
        new = first.pop() if first else await _read_object(context, request)
        check_preconditions(request, new, old)
        return await finish(context, request, new, old)

    try:
        entry = await guaranteed_update(context, request, replace)
    except errors.ApiError as error:
        if error.code != 404 or not served.kind.allow_create_on_update or request.subresource:
            raise
        stored = await _read_object(context, request)
        if stored["metadata"].get("uid"):
            raise uid_conflict(request, stored["metadata"]["uid"], "") from None
        stored["metadata"].pop("resourceVersion", None)
        context.check_may_create(request)
        return await create_object(context, request, stored)
    return await answer(served, entry)


async def _read_object(context: Context, request: Request) -> JsonObject:
    """Decode the body into a new object in the storage version. Raises ApiError if it is invalid."""
    obj = await body.read(request, context.schemas, body.expected_of(request.served))
    check_identity(request, obj)
    return request.served.to_storage(obj)


def check_identity(request: Request, obj: JsonObject) -> None:
    """Raise ApiError 400 unless the object's name and namespace match the request's."""
    data, name = obj["metadata"], request.name
    body.check_namespace(request, obj)
    given = data.get("name") or ""
    if not given:
        raise errors.bad_request(
            f"the name of the object ({name} based on URL) was undeterminable: name must be provided"
        )
    if given != name:
        raise errors.bad_request(f"the name of the object ({given}) does not match the name on the URL ({name})")


def check_preconditions(request: Request, new: JsonObject, old: Entry) -> None:
    """Check the new object's resourceVersion, and for a PUT its UID, against the stored object.

    A patch's UID is validated like any other immutable field. Raises ApiError 409 on a mismatch, and 422 if the kind
    requires a resourceVersion and none is given (Update in apiserver `registry/generic/registry/store.go`).
    """
    data = new["metadata"]
    served = request.served
    uid = data.get("uid") or ""
    if uid and uid != meta.uid(old.obj) and request.verb == "update":
        raise uid_conflict(request, uid, meta.uid(old.obj))
    version = data.get("resourceVersion") or ""
    if version in ("", "0"):
        needed = request.patch_type is not PatchType.APPLY and request.subresource in ("", "status")
        if needed and not served.kind.unconditional_update:
            failure = errors.invalid_value("metadata.resourceVersion", 0, "must be specified for an update")
            # Upstream names the resource here, not the kind.
            raise errors.invalid(served.group, served.plural, request.name, [failure])
    elif version != str(old.revision):
        raise errors.conflict(served.group, served.plural, request.name)


def uid_conflict(request: Request, wanted: str, present: str) -> errors.ApiError:
    """Return the 409 error for a failed UID precondition."""
    text = f"Precondition failed: UID in precondition: {wanted}, UID in object meta: {present}"
    return errors.conflict(request.served.group, request.served.plural, request.name, text)


async def finish(
    context: Context, request: Request, new: JsonObject, old: Entry, *, record: bool = True
) -> JsonObject:
    """Run the steps that all updates share on the new object: defaulting, managedFields, admission, validation."""
    kind = request.served.kind
    body.check_namespace(request, new)
    if request.subresource == "status":
        _keep_but_status(new, old.obj, kind)
    await offload.run(request.size, lambda: _prepare(context, request, new, old.obj, record))
    attributes = Attributes(Operation.UPDATE, request, new, old.obj)
    await field_managers.admit(context, attributes)
    if request.subresource == "status":
        if attributes.wants_again:  # A webhook or policy may have changed more than the status.
            _keep_but_status(new, old.obj, kind)
        kind.prepare_status_update(new, old.obj, rfc3339(context.host.clock.now()))
    if failures := await offload.run(request.size, lambda: _complete(request, new, old.obj)):
        raise await context.admission.refusal(attributes, failures)
    await context.admission.validate(attributes)
    return new


def _prepare(context: Context, request: Request, new: JsonObject, old: JsonObject, record: bool) -> None:
    """Set the metadata, defaults and managedFields in place, before admission."""
    kind = request.served.kind
    new["metadata"].pop("resourceVersion", None)
    metadata.prepare_update(new, old)
    repeated = metadata.drop_repeated_owners(new, patched=request.verb == "patch")
    if repeated:
        request.warn(repeated)
    (kind.default_status if request.subresource == "status" and kind.default_status else kind.default)(new)
    if record:
        now_s = context.host.clock.now()
        field_managers.record(request, new, old, context.schemas, now_s, _recorded_subresource(request))


def _recorded_subresource(request: Request) -> str:
    return request.subresource if request.subresource in ("status", "scale", *OWN_RULES) else ""


OWN_RULES: Final = ("approval", "ephemeralcontainers", "finalize", "resize")
"""Subresources that change fields which a normal update may not, and so replace the kind's update validation."""


def _keep_but_status(new: JsonObject, old: JsonObject, kind: Kind) -> None:
    """Reset `new` to the old object, keeping only its status and the metadata that the kind's strategy allows."""
    written = {key: new[key] for key in ("metadata", "status") if key in new}
    rest = {key: value for key, value in old.items() if key not in ("metadata", "status")}
    new.clear()
    new.update((rest if kind.default_status else meta.copy_object(rest)) | written)
    for key in kind.status_keeps_metadata:
        if key in old["metadata"]:
            new["metadata"][key] = meta.copy(old["metadata"][key])
        else:
            new["metadata"].pop(key, None)


def _complete(request: Request, new: JsonObject, old: JsonObject) -> list[FieldError]:
    """Apply the kind's update strategy in place after mutating admission, and return the validation errors."""
    kind = request.served.kind
    if not request.subresource:
        kind.prepare_update(new, old)
    if request.subresource != "status":
        drop_unreleased(kind, new)
    metadata.bump_generation(new, old, kind, request.subresource)
    failures = metadata.validate(new, kind, created=False) + metadata.validate_update(new, old)
    if request.subresource == "status":
        failures += kind.validate_status_update(new, old)
    else:
        if not kind.custom:  # A custom kind's rules need the old object, so they all run in validate_update.
            failures += _new_failures(kind, new, old)
        if request.subresource not in OWN_RULES:
            failures += kind.validate_update(new, old)
        elif request.subresource in kind.validate_subresources:
            failures += kind.validate_subresources[request.subresource](new, old)
        if request.served.convert is not None:
            failures += request.served.convert.validate_update(new, old)
    if failures or request.subresource or kind is POD:
        return failures  # As in upstream, pod updates get no warnings, because controllers make them frequently.
    if kind.warns_always or meta.spec(new) != meta.spec(old):
        for text in kind.warnings(new):
            request.warn(text)
    return []


def _new_failures(kind: Kind, new: JsonObject, old: JsonObject) -> list[FieldError]:
    """Return only the validation errors that the old object did not already have.

    An object stored before a rule existed can thus still be updated and have its finalizers removed.
    """
    failures = kind.validate(new)
    if not failures or errors.are_enough(failures):
        return failures
    known = set(kind.validate(old))
    return [failure for failure in failures if failure not in known]


async def guaranteed_update(context: Context, request: Request, build: Build) -> Entry:
    """Apply `build` to the current object and store the result, retrying if another write intervenes.

    The first attempt uses the cache, which saves a read and is nearly always current. If it is stale, either the
    write conflicts or `build` may fail for an outdated reason; both cases are retried with the latest object. Raises
    ApiError if the object is missing, `build` rejects it, or conflicts persist.
    """
    served = request.served
    short = served.cache_key(request.namespace, request.name)
    key = served.cache.prefix + short
    entry = served.cache.get(short)
    newest = False
    for _ in range(MAX_ATTEMPTS):
        if entry is None:
            if newest:
                raise not_found(served, request.name)
            entry, newest = await _read(context, served, key, short), True
            continue
        request.size = max(request.size, len(entry.raw))
        try:
            new = await build(await view(served, entry))
        except errors.ApiError:
            if newest:
                raise
            fresh, newest = await _read(context, served, key, short), True
            if fresh is not None and fresh.revision == entry.revision:
                raise
            entry = fresh
            continue
        try:
            return await _store(context, request, new, entry)
        except Changed as changed:
            current = changed.current
            entry = served.cache.decode(short, current.value, current.revision) if current is not None else None
            newest = True
        except ClaimTaken:
            newest = True
    raise errors.conflict(served.group, served.plural, request.name)


async def _read(context: Context, served: ServedResource, key: str, short: str) -> Entry | None:
    stored = await context.store.read(key)
    return None if stored is None else served.cache.decode(short, stored.value, stored.revision)


async def _store(context: Context, request: Request, new: JsonObject, old: Entry) -> Entry:
    """Write the object, or delete it if its last finalizer is gone. Raises Changed or ClaimTaken on a conflict."""
    served = request.served
    key = served.cache.prefix + old.key
    claims = context.allocator.plan_update(request, new, old.obj)
    same = metadata.unchanged(new, (await view(served, old)).obj) and not claims.take and not claims.release
    if same and not context.store.is_stale(key):
        return old
    encoding = await encode_for_storage(served, new)
    if request.write.dry_run:
        return entry_after_write(served, old.key, old.revision, encoding)
    if may_go(new, served.kind):
        release = context.allocator.plan_delete(old.obj)
        revision = await context.store.remove(key, old.revision, release)
        return entry_after_write(served, old.key, revision, encoding)
    try:
        return await write(context, served, encoding, old, claims)
    except ClaimTaken as taken:
        context.allocator.avoid(claims, taken)
        raise


async def write(
    context: Context, served: ServedResource, encoding: Encoding, old: Entry, claims: Claims = NO_CLAIMS
) -> Entry:
    """Replace `old` in etcd. Raises Changed if it is stale, or ClaimTaken if an IP or port is already allocated."""
    key = served.cache.prefix + old.key
    replace = partial(context.store.replace, key, revision=old.revision, claims=claims)
    revision, encoding = await put(served, encoding, replace)
    entry = entry_after_write(served, old.key, revision, encoding)
    context.feeder.wrote(key, entry)
    return entry


def may_go(obj: JsonObject, kind: Kind) -> bool:
    """Return whether an object is marked for deletion and nothing blocks its removal any longer."""
    data = obj["metadata"]
    if not data.get("deletionTimestamp") or data.get("finalizers") or data.get("deletionGracePeriodSeconds"):
        return False
    return not kind.holds_deletion(obj)
