"""Update: read, build the new object, write at the read revision, and again when another was faster.

Every changing verb but create goes through `guaranteed_update`: PUT, all patches, status and other subresources. The
store compares the revision that was read, so nothing is locked and no write is lost.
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
"""Upstream retries for ever; a client's time-out ends it long before this."""

Build = Callable[[Entry], Awaitable[JsonObject]]
"""From the present state to the new object in the stored version, validated; its maker gives it away."""


async def update(context: Context, request: Request) -> ObjectAnswer:
    """PUT of the whole object, or of its status. Raises ApiError."""
    served = request.served
    first = [await _read_object(context, request)]

    async def replace(old: Entry) -> JsonObject:
        # Later attempts, which are rare, read the body again: that spares each a copy.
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
    """The body's object in the stored version; the caller's own. Raises ApiError."""
    obj = await body.read(request, context.schemas, body.expected_of(request.served))
    check_identity(request, obj)
    return request.served.to_storage(obj)


def check_identity(request: Request, obj: JsonObject) -> None:
    """The object is the one that the path names. Raises ApiError 400."""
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
    """A resourceVersion in the new object must be the old one's, and some kinds need it; so must the uid of a PUT.

    A patch's uid is judged as every field that cannot change. Raises ApiError 409, 422 (apiserver
    `registry/generic/registry/store.go`, Update).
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
            raise errors.invalid(served.group, served.plural, request.name, [failure])  # of the resource, as upstream
    elif version != str(old.revision):
        raise errors.conflict(served.group, served.plural, request.name)


def uid_conflict(request: Request, wanted: str, present: str) -> errors.ApiError:
    """409: the object is not, or no longer, the one that is meant."""
    text = f"Precondition failed: UID in precondition: {wanted}, UID in object meta: {present}"
    return errors.conflict(request.served.group, request.served.plural, request.name, text)


async def finish(
    context: Context, request: Request, new: JsonObject, old: Entry, *, record: bool = True
) -> JsonObject:
    """What every update has in common, once the new object is built: defaults, admission, rules, bookkeeping."""
    kind = request.served.kind
    body.check_namespace(request, new)
    if request.subresource == "status":
        _keep_but_status(new, old.obj, kind)
    await offload.run(request.size, lambda: _prepare(context, request, new, old.obj, record))
    attributes = Attributes(Operation.UPDATE, request, new, old.obj)
    await field_managers.admit(context, attributes)
    if request.subresource == "status":
        if attributes.wants_again:  # a webhook or policy may have changed more than the status
            _keep_but_status(new, old.obj, kind)
        kind.prepare_status_update(new, old.obj, rfc3339(context.host.clock.now()))
    if failures := await offload.run(request.size, lambda: _complete(request, new, old.obj)):
        raise await context.admission.refusal(attributes, failures)
    await context.admission.validate(attributes)
    return new


def _prepare(context: Context, request: Request, new: JsonObject, old: JsonObject, record: bool) -> None:
    """What the object is before admission sees it, in place."""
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
"""Subresources that exist to change what an update may not; they say themselves what is allowed."""


def _keep_but_status(new: JsonObject, old: JsonObject, kind: Kind) -> None:
    """Make `new` the old object with the new status, and with the new metadata that the kind's strategy lets by."""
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
    """After admission, in place; what its kind has against it."""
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
        if not kind.custom:  # the rules of a custom kind compare with the old object: all are in validate_update
            failures += _new_failures(kind, new, old)
        if request.subresource not in OWN_RULES:
            failures += kind.validate_update(new, old)
        elif request.subresource in kind.validate_subresources:
            failures += kind.validate_subresources[request.subresource](new, old)
        if request.served.convert is not None:
            failures += request.served.convert.validate_update(new, old)
    if failures or request.subresource or kind is POD:
        return failures  # of pods' updates nobody is warned, as upstream: controllers make them, and often
    if kind.warns_always or meta.spec(new) != meta.spec(old):
        for text in kind.warnings(new):
            request.warn(text)
    return []


def _new_failures(kind: Kind, new: JsonObject, old: JsonObject) -> list[FieldError]:
    """What was stored before a rule was known can still be changed, and lose its finalizers: its faults stay."""
    failures = kind.validate(new)
    if not failures or errors.are_enough(failures):
        return failures
    known = set(kind.validate(old))
    return [failure for failure in failures if failure not in known]


async def guaranteed_update(context: Context, request: Request, build: Build) -> Entry:
    """Apply `build` to the present state and store the result; again when another write came between.

    The first try starts from the cache, which spares a read and is nearly always the newest state. Where it is not,
    the write fails, or `build` may refuse for a reason that is gone: so it is asked once more of the newest state.
    Raises ApiError.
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
    """Write, or delete when the last finalizer went. Raises Changed, ClaimTaken."""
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
    """Put an object in the place of `old`. Raises Changed, ClaimTaken."""
    key = served.cache.prefix + old.key
    replace = partial(context.store.replace, key, revision=old.revision, claims=claims)
    revision, encoding = await put(served, encoding, replace)
    entry = entry_after_write(served, old.key, revision, encoding)
    context.feeder.wrote(key, entry)
    return entry


def may_go(obj: JsonObject, kind: Kind) -> bool:
    """Whether a deleted object has nothing left to wait for."""
    data = obj["metadata"]
    if not data.get("deletionTimestamp") or data.get("finalizers") or data.get("deletionGracePeriodSeconds"):
        return False
    return not kind.holds_deletion(obj)
