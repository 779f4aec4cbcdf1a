"""The create verb: decode, default, admit, validate and store a new object."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, Operation
from argosy.control_plane.apiserver.pipeline.allocate.services import is_service
from argosy.control_plane.apiserver.pipeline.verbs import body, field_managers, like_pods
from argosy.control_plane.apiserver.pipeline.verbs.context import (
    Context,
    answer,
    encode_for_storage,
    entry_after_write,
    put,
)
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.request import ObjectAnswer, Request
from argosy.control_plane.apiserver.state.resources import ServedResource
from argosy.control_plane.apiserver.state.storage.store import Changed, ClaimTaken
from argosy.control_plane.apiserver.types import offload
from argosy.control_plane.apiserver.types.schema import metadata
from argosy.kinds.pod.pod import POD
from argosy.kinds.pod.strategy import drop_unreleased
from argosy.objects import errors, meta
from argosy.objects.errors import FieldError
from argosy.objects.types import JsonObject

GENERATE_ATTEMPTS: Final = 8
CLAIM_ATTEMPTS: Final = 16


async def create(context: Context, request: Request) -> ObjectAnswer:
    """Create the object in the request body. Raises ApiError if it is rejected or already exists."""
    return await create_object(context, request, await _read(context, request), partial(_read, context, request))


async def _read(context: Context, request: Request) -> JsonObject:
    obj = await body.read(request, context.schemas, body.expected_of(request.served))
    body.check_namespace(request, obj)
    return request.served.to_storage(obj)


async def create_object(
    context: Context,
    request: Request,
    obj: JsonObject,
    again: Callable[[], Awaitable[JsonObject]] | None = None,
    *,
    record: bool = True,
) -> ObjectAnswer:
    """Admit, validate and store a decoded object in the storage version. This takes ownership of `obj`.

    `again` returns a fresh copy in the rare case that a generated name is taken, which saves every other create a
    copy. Raises ApiError if the object is rejected or already exists.
    """
    if request.served.custom is not None and request.served.custom.terminating:
        message = "create not allowed while custom resource definition is terminating"
        raise errors.forbidden(request.served.group, request.served.plural, meta.name(obj), message)
    generated = not obj["metadata"].get("name") and bool(obj["metadata"].get("generateName"))
    for attempt in range(GENERATE_ATTEMPTS if generated else 1):
        try:
            entry = await _attempt(context, request, obj, record)
        except Changed as taken:
            if again is not None and generated and attempt + 1 < GENERATE_ATTEMPTS:
                obj = await again()
                continue
            served = request.served
            name = meta.name(obj)
            if not generated:
                refusal = errors.already_exists(served.group, served.plural, name)
                if _is_going(served, request, name, taken):
                    refusal.status["message"] = f"object is being deleted: {refusal.message}"
                raise refusal from None
            status = errors.already_exists(served.group, served.plural, name).status
            status["details"]["retryAfterSeconds"] = 1
            raise errors.ApiError(status) from None
        return await answer(request.served, entry, 201)
    raise AssertionError("unreachable")


def _is_going(served: ServedResource, request: Request, name: str, taken: Changed) -> bool:
    """Return whether the existing object with this name is being deleted, so that a later retry may succeed."""
    key = served.cache_key(request.namespace, name)
    present = taken.current
    entry = served.cache.get(key) if present is None else served.cache.decode(key, present.value, present.revision)
    return entry is not None and meta.is_deleting(entry.obj)


async def _attempt(context: Context, request: Request, obj: JsonObject, record: bool) -> Entry:
    """Make one attempt to admit, validate and store the object. Raises Changed if the name is taken."""
    served, version = request.served, obj["metadata"].get("resourceVersion")
    await offload.run(request.size, lambda: _prepare(context, request, obj, record))
    attributes = Attributes(Operation.CREATE, request, obj, None)
    await field_managers.admit(context, attributes)
    if failures := await offload.run(request.size, lambda: _complete(request, obj)):
        raise await context.admission.refusal(attributes, failures)
    await context.admission.validate(attributes)
    if version and request.verb == "create" and not request.write.dry_run and _is_version(version):
        # Upstream rejects this in its storage layer, so all other errors take precedence.
        raise errors.bad_request("resourceVersion should not be set on objects to be created")
    wanted = meta.copy(obj.get("spec")) if is_service(request) else None
    for attempt in range(CLAIM_ATTEMPTS):
        if attempt:
            obj["spec"] = meta.copy(wanted)
        claims = context.allocator.plan_create(request, obj)
        encoding = await encode_for_storage(served, obj)
        short = served.cache_key(request.namespace, meta.name(obj))
        key = served.cache.prefix + short
        if request.write.dry_run:
            if served.cache.get(short) is not None:
                raise Changed(None)
            return entry_after_write(served, short, 0, encoding)
        try:
            revision, encoding = await put(served, encoding, partial(context.store.create, key, claims=claims))
        except ClaimTaken as taken:
            context.allocator.avoid(claims, taken)
            continue
        entry = entry_after_write(served, short, revision, encoding)
        context.feeder.wrote(key, entry)
        return entry
    raise errors.internal("cannot allocate a cluster IP or node port because of concurrent requests; try again")


def _is_version(given: object) -> bool:
    """Return whether a resourceVersion is a positive number. Any other value counts as unset."""
    return str(given).isdecimal() and int(str(given)) > 0


def _prepare(context: Context, request: Request, obj: JsonObject, record: bool) -> None:
    """Set the metadata, defaults and managedFields in place, before admission."""
    kind = request.served.kind
    metadata.prepare_create(obj, kind, request.namespace, context.host)
    repeated = metadata.drop_repeated_owners(obj, patched=False)
    if repeated:
        request.warn(repeated)
    kind.default(obj)
    if record:
        field_managers.record(request, obj, None, context.schemas, context.host.clock.now())


def _complete(request: Request, obj: JsonObject) -> list[FieldError]:
    """Apply the kind's create strategy in place after mutating admission, and return the validation errors."""
    kind = request.served.kind
    kind.prepare_create(obj)
    drop_unreleased(kind, obj)
    failures = metadata.validate(obj, kind)
    likeness = like_pods.likeness(obj) if kind is POD and request.size <= like_pods.MOST_BYTES else None
    if likeness in like_pods.FAULTLESS:
        return failures
    failures += kind.validate(obj) + kind.validate_create(obj)
    if request.served.convert is not None:
        failures += request.served.convert.validate_create(obj)
    if failures:
        return failures
    warnings = kind.warnings(obj)
    for text in warnings:
        request.warn(text)
    if likeness is not None and not warnings:
        like_pods.FAULTLESS.keep(likeness, None)
    return []
